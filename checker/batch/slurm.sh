#!/usr/bin/env bash
# Runs random walks on the machines of a Slurm cluster: one task of a job array for each share of the seeds.
#
#   sbatch checker/batch/slurm.sh
#   kraftig-check merge --json swarm/share-*.json      # after all tasks have ended
#
# Slurm can also run the merge:  sbatch --dependency=afterany:JOBID --wrap 'kraftig-check merge --json swarm/share-*.json'
#SBATCH --job-name=kraftig-swarm
#SBATCH --array=1-64
#SBATCH --cpus-per-task=4
#SBATCH --mem=1G
#SBATCH --time=02:00:00
#SBATCH --output=/dev/null
set -euo pipefail

mkdir -p swarm
share=swarm/share-$SLURM_ARRAY_TASK_ID.json
status=0
srun kraftig-check check quorum --nodes 5 --epochs 4 --values 3 \
    --swarm 0..1000000 --depth 300 --shard "$SLURM_ARRAY_TASK_ID/$SLURM_ARRAY_TASK_COUNT" \
    --threads "$SLURM_CPUS_PER_TASK" --json >"$share.part" || status=$?
# Exit codes 3 (no violation found), 4 (vacuous) and 1 (violation) come with a report.
# An incomplete file is not renamed, and merge reports it as missing.
[ "$status" -eq 3 ] || [ "$status" -eq 4 ] || [ "$status" -eq 1 ] || exit "$status"
mv "$share.part" "$share"
