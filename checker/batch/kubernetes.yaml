# Walks at random over a Kubernetes cluster: an Indexed Job, one pod for each share of the seeds.
#
#   kubectl apply -f checker/batch/kubernetes.yaml
#   kubectl wait --for=condition=complete --timeout=2h job/kraftig-swarm
#   mkdir swarm; for share in $(seq 0 15); do
#     kubectl logs "$(kubectl get pods -l job-name=kraftig-swarm,batch.kubernetes.io/job-completion-index=$share \
#         --field-selector=status.phase=Succeeded -o name | head -n 1)" >swarm/share-$share.json
#   done
#   kraftig-check merge --json swarm/share-*.json
apiVersion: batch/v1
kind: Job
metadata:
  name: kraftig-swarm
spec:
  completionMode: Indexed
  completions: 16
  parallelism: 16
  backoffLimit: 16 # a walk depends only on its seed, so a lost share can be repeated
  template:
    spec:
      restartPolicy: Never
      containers:
        - name: kraftig-check
          image: kraftig-check:latest # any image with the binary and a shell
          resources:
            requests: { cpu: "4", memory: 1Gi }
            limits: { memory: 1Gi }
          command: [sh, -c]
          args:
            # Indexes start at 0, shares at 1. Exit codes 3 (no violation found), 4 (vacuous) and 1 (violation) come with a report.
            # The log contains only the report: the progress is on standard error.
            - |
              kraftig-check check quorum --nodes 5 --epochs 4 --values 3 \
                --swarm 0..1000000 --depth 300 --shard "$((JOB_COMPLETION_INDEX + 1))/16" \
                --threads 4 --json 2>/dev/null
              status=$?
              [ $status -eq 3 ] || [ $status -eq 4 ] || [ $status -eq 1 ]
