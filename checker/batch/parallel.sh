#!/usr/bin/env bash
# Runs random walks on all cores of one machine with GNU parallel: one job for each share of the seeds.
#
#   SHARES=8 SEEDS=0..100000 checker/batch/parallel.sh --nodes 5 --epochs 4 --values 3
#
# KRAFTIG_CHECK is the path of the binary. All arguments are passed to `check quorum`. Exit codes: 1 violated, 3 sampled, 4 vacuous.
# For several machines, see --sshlogin and --return of parallel.
set -euo pipefail

export check=${KRAFTIG_CHECK:-kraftig-check} shares=${SHARES:-8} seeds=${SEEDS:-0..10000} depth=${DEPTH:-300} bounds=$*
out=$(mktemp -d)
export out
trap 'rm -rf "$out"' EXIT

# Exit codes 3, 4 and 1 come with a report, and merge checks that none is missing. The progress is on standard error.
# shellcheck disable=SC2016 # the jobs' shells fill these in
parallel '"$check" check quorum $bounds --swarm "$seeds" --depth "$depth" --shard {}/"$shares" --threads 1 --json \
    >"$out/share-{}.json" 2>/dev/null' ::: $(seq "$shares") || true
"$check" merge --json "$out"/share-*.json
