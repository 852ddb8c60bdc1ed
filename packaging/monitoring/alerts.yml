# Alert rules for Prometheus. docs/monitoring.md explains their use.
# Each cluster must be one job, with a name that starts with `kraftig`.
# The links begin with the external label `kraftig_docs`, the address of your copy of docs/.
#
# `increase` misses what a node has counted before its first scrape. So in the first hour of a
# process, the rules on single events use the counter itself.
groups:
  - name: kraftig-nodes
    rules:
      - alert: KraftigNodeDown
        expr: up{job=~"kraftig.*"} == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: A node cannot be scraped
          description: 'Node {{ $labels.instance }} of {{ $labels.job }} does not respond to Prometheus. It is stopped, frozen or unreachable.'
          runbook_url: '{{ or $externalLabels.kraftig_docs "docs" }}/troubleshooting.md#a-broker-is-down'
      - alert: KraftigProcessorsBusy
        expr: kafka_network_socketserver_networkprocessoravgidlepercent < 0.3
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The node needs more processors
          description: 'The threads of {{ $labels.instance }} are idle for only {{ $value | humanizePercentage }} of the time.'
          runbook_url: '{{ or $externalLabels.kraftig_docs "docs" }}/troubleshooting.md#a-node-is-overloaded'
      - alert: KraftigFewFileDescriptors
        expr: process_open_fds{job=~"kraftig.*"} / process_max_fds > 0.9
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The node uses over 90% of its file descriptors
          description: 'Node {{ $labels.instance }} uses {{ $value | humanizePercentage }} of its file descriptors.'
          runbook_url: '{{ or $externalLabels.kraftig_docs "docs" }}/troubleshooting.md#a-node-is-overloaded'
      # Each comparison filters the remaining time. The last one spares short-lived certificates.
      - alert: KraftigCertificateExpiresSoon
        expr: kraftig_certificate_expiry_timestamp_seconds - time() > 0 < 30 * 86400 < (kraftig_certificate_expiry_timestamp_seconds - kraftig_certificate_start_timestamp_seconds) / 3
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: A certificate expires within 30 days, and is in the last third of its lifetime
          description: 'The certificate {{ $labels.subject }} of listener {{ $labels.listener }} on {{ $labels.instance }} expires in {{ $value | humanizeDuration }}.'
          runbook_url: '{{ or $externalLabels.kraftig_docs "docs" }}/troubleshooting.md#a-certificate-expires'
      - alert: KraftigCertificateExpired
        expr: time() - kraftig_certificate_expiry_timestamp_seconds >= 0
        labels:
          severity: critical
        annotations:
          summary: A certificate has expired, so new connections fail
          description: 'The certificate {{ $labels.subject }} of listener {{ $labels.listener }} on {{ $labels.instance }} expired {{ $value | humanizeDuration }} ago.'
          runbook_url: '{{ or $externalLabels.kraftig_docs "docs" }}/troubleshooting.md#a-certificate-expires'

  - name: kraftig-metadata
    rules:
      - alert: KraftigNoActiveController
        expr: count by (job) (kafka_server_raft_metrics_current_epoch) unless sum by (job) (kafka_controller_kafkacontroller_activecontrollercount) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The cluster does not have exactly one active controller
          description: 'Cluster {{ $labels.job }} has no active controller, or several. Without one, no topic can change and no partition gets a new leader.'
          runbook_url: '{{ or $externalLabels.kraftig_docs "docs" }}/troubleshooting.md#the-quorum-has-no-leader'
      # A controller that has applied no record since its start has no sample of the lag.
      - alert: KraftigControllerCutOff
        expr: (kafka_controller_kafkacontroller_activecontrollercount unless kafka_controller_kafkacontroller_lastappliedrecordlagms < 15000) and on (job) kafka_controller_kafkacontroller_lastappliedrecordlagms < 5000
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: A controller runs, but lacks the recent metadata that another one has
          description: 'Controller {{ $labels.instance }} of {{ $labels.job }} does not follow the metadata log. Check its network, its disk and its clock.'
          runbook_url: '{{ or $externalLabels.kraftig_docs "docs" }}/troubleshooting.md#a-controller-is-down'
      - alert: KraftigBrokerFenced
        expr: max by (job) (kafka_controller_kafkacontroller_fencedbrokercount) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A registered broker does not serve. Start it, or unregister it
          description: 'Brokers of {{ $labels.job }} that are stopped, frozen or cut off from the controllers: {{ $value | printf "%.0f" }}.'
          runbook_url: '{{ or $externalLabels.kraftig_docs "docs" }}/troubleshooting.md#a-broker-is-down'
      - alert: KraftigMetadataErrors
        expr: kafka_controller_kafkacontroller_metadataerrorcount > 0
        labels:
          severity: critical
        annotations:
          summary: The controller cannot read a metadata record, or cannot write a snapshot. Its log has the reason
          description: 'Errors of controller {{ $labels.instance }} with the metadata log since its start: {{ $value | printf "%.0f" }}.'
          runbook_url: '{{ or $externalLabels.kraftig_docs "docs" }}/troubleshooting.md#the-metadata-log-is-damaged'
      - alert: KraftigBrokerMetadataErrors
        expr: kafka_server_broker_metadata_metrics_metadata_load_error_count > 0
        labels:
          severity: critical
        annotations:
          summary: The broker cannot read a metadata record, or cannot write a snapshot. Its log has the reason
          description: 'Errors of broker {{ $labels.instance }} with the metadata log since its start: {{ $value | printf "%.0f" }}.'
          runbook_url: '{{ or $externalLabels.kraftig_docs "docs" }}/troubleshooting.md#the-metadata-log-is-damaged'
      - alert: KraftigMetadataTrouble
        expr: kraftig_metadata_trouble > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The node's metadata log is damaged or incomplete, or the cluster has two histories
          description: 'The metadata log of {{ $labels.instance }} has state {{ $value | printf "%.0f" }} (1 damaged, 2 being repaired, 3 other nodes have another history, 4 contradicted).'
          runbook_url: '{{ or $externalLabels.kraftig_docs "docs" }}/troubleshooting.md#the-metadata-log-is-damaged'
      - alert: KraftigMetadataStalled
        expr: kraftig_metadata_stalled > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: A broker serves outdated metadata
          description: 'Broker {{ $labels.instance }} applies no new metadata, so it may send clients to former leaders.'
          runbook_url: '{{ or $externalLabels.kraftig_docs "docs" }}/troubleshooting.md#a-broker-is-cut-off'

  - name: kraftig-partitions
    rules:
      - alert: KraftigPartitionsOffline
        expr: max by (job) (kafka_controller_kafkacontroller_offlinepartitionscount) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Partitions can be neither read nor written
          description: 'Partitions of {{ $labels.job }} without a leader: {{ $value | printf "%.0f" }}.'
          runbook_url: '{{ or $externalLabels.kraftig_docs "docs" }}/troubleshooting.md#partitions-are-offline'
      - alert: KraftigPartitionsUnderMinIsr
        expr: kafka_server_replicamanager_underminisrpartitioncount > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Records with acks=all are rejected
          description: 'Partitions that {{ $labels.instance }} leads with fewer in-sync replicas than min.insync.replicas: {{ $value | printf "%.0f" }}.'
          runbook_url: '{{ or $externalLabels.kraftig_docs "docs" }}/troubleshooting.md#writes-fail'
      - alert: KraftigPartitionsUnderReplicated
        expr: kafka_server_replicamanager_underreplicatedpartitions > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A replica lags, or its broker is down
          description: 'Partitions that {{ $labels.instance }} leads with a replica that is not in sync: {{ $value | printf "%.0f" }}.'
          runbook_url: '{{ or $externalLabels.kraftig_docs "docs" }}/troubleshooting.md#replicas-are-not-in-sync'
      - alert: KraftigUncleanElection
        expr: (kafka_controller_controllerstats_uncleanleaderelections_total > 0 and on (job, instance) time() - process_start_time_seconds < 3600) or increase(kafka_controller_controllerstats_uncleanleaderelections_total[1h]) > 0
        labels:
          severity: critical
        annotations:
          summary: Acknowledged records may be lost
          description: 'Elections of a leader that was not in sync, as {{ $labels.instance }} has counted them in the last hour: about {{ $value | printf "%.0f" }}.'
          runbook_url: '{{ or $externalLabels.kraftig_docs "docs" }}/troubleshooting.md#records-are-lost'

  - name: kraftig-disks
    rules:
      - alert: KraftigDiskFailed
        expr: kafka_log_logmanager_offlinelogdirectorycount > 0
        labels:
          severity: critical
        annotations:
          summary: A log directory is offline
          description: 'Offline log directories of {{ $labels.instance }}: {{ $value | printf "%.0f" }}.'
          runbook_url: '{{ or $externalLabels.kraftig_docs "docs" }}/troubleshooting.md#a-disk-has-failed'
      - alert: KraftigDiskStalled
        expr: kraftig_disk_stalled > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: A disk does not respond
          description: 'The disk of {{ $labels.directory }} on {{ $labels.instance }} does not respond. Requests that need it wait or fail.'
          runbook_url: '{{ or $externalLabels.kraftig_docs "docs" }}/troubleshooting.md#a-disk-has-stalled'
      - alert: KraftigDiskFull
        expr: kraftig_disk_available_bytes < 48 * 1024 * 1024
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Less than 48 MiB of a disk are available, so writes can fail
          description: 'The disk of {{ $labels.directory }} on {{ $labels.instance }} has only {{ $value | humanize1024 }}B available.'
          runbook_url: '{{ or $externalLabels.kraftig_docs "docs" }}/troubleshooting.md#a-disk-is-full'
      - alert: KraftigDiskAlmostFull
        expr: kraftig_disk_available_bytes / kraftig_disk_size_bytes < 0.1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Less than 10% of a disk is available
          description: 'The disk of {{ $labels.directory }} on {{ $labels.instance }} has only {{ $value | humanizePercentage }} available.'
          runbook_url: '{{ or $externalLabels.kraftig_docs "docs" }}/troubleshooting.md#a-disk-is-full'
      - alert: KraftigDiskFillsUp
        expr: predict_linear(kraftig_disk_available_bytes[1h], 6 * 3600) < 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: At the rate of the last hour, a disk is full within 6 hours
          description: 'The available space of {{ $labels.directory }} on {{ $labels.instance }} would be {{ $value | humanize1024 }}B in 6 hours.'
          runbook_url: '{{ or $externalLabels.kraftig_docs "docs" }}/troubleshooting.md#a-disk-is-full'
      - alert: KraftigCompactionFails
        expr: max_over_time(kafka_log_logcleanermanager_uncleanable_partitions_count[10m]) > 0
        labels:
          severity: warning
        annotations:
          summary: A partition cannot be compacted. The broker's log has the reason
          description: 'Partitions that {{ $labels.instance }} cannot compact: {{ $value | printf "%.0f" }}.'
          runbook_url: '{{ or $externalLabels.kraftig_docs "docs" }}/troubleshooting.md#compaction-stops'
      - alert: KraftigCleanerStalled
        expr: kafka_log_logcleanermanager_time_since_last_run_ms / 1000 > 3600
        labels:
          severity: warning
        annotations:
          summary: The cleaner has not searched for a log to compact for an hour
          description: 'The cleaner of {{ $labels.instance }} last searched for a log {{ $value | humanizeDuration }} ago.'
          runbook_url: '{{ or $externalLabels.kraftig_docs "docs" }}/troubleshooting.md#compaction-stops'

  - name: kraftig-damage
    rules:
      - alert: KraftigDamageNoticed
        expr: (kraftig_log_damages_total > 0 and on (job, instance) time() - process_start_time_seconds < 3600) or increase(kraftig_log_damages_total[1h]) > 0
        labels:
          severity: warning
        annotations:
          summary: Files of a replica were damaged. Check the disk
          description: 'Damages that {{ $labels.instance }} has noticed in the last hour: about {{ $value | printf "%.0f" }}.'
          runbook_url: '{{ or $externalLabels.kraftig_docs "docs" }}/troubleshooting.md#files-are-damaged'
      - alert: KraftigDamageRemains
        expr: kraftig_log_damaged_replicas > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: A damaged replica has not been repaired
          description: 'Damaged replicas on {{ $labels.instance }}: {{ $value | printf "%.0f" }}.'
          runbook_url: '{{ or $externalLabels.kraftig_docs "docs" }}/troubleshooting.md#files-are-damaged'
      - alert: KraftigNoIntactCopy
        expr: kraftig_log_replicas_without_donor > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: No running replica has some records intact. Start the missing brokers, or give the records up
          description: 'Damaged replicas on {{ $labels.instance }} that no other replica has repaired: {{ $value | printf "%.0f" }}.'
          runbook_url: '{{ or $externalLabels.kraftig_docs "docs" }}/troubleshooting.md#files-are-damaged'
      - alert: KraftigReplicaWithheld
        expr: kraftig_log_withheld_replicas > 0
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: A replica has lost its last records, and cannot lead
          description: 'Replicas on {{ $labels.instance }} that lack their last records: {{ $value | printf "%.0f" }}.'
          runbook_url: '{{ or $externalLabels.kraftig_docs "docs" }}/troubleshooting.md#files-are-damaged'
      - alert: KraftigCommittedRecordsCut
        expr: (kraftig_log_cut_offsets_total > 0 and on (job, instance) time() - process_start_time_seconds < 3600) or increase(kraftig_log_cut_offsets_total[1h]) > 0
        labels:
          severity: critical
        annotations:
          summary: A follower has cut committed records to match its leader
          description: 'Committed offsets that {{ $labels.instance }} has cut in the last hour: about {{ $value | printf "%.0f" }}.'
          runbook_url: '{{ or $externalLabels.kraftig_docs "docs" }}/troubleshooting.md#records-are-lost'
      - alert: KraftigRecordsGivenUp
        expr: (kraftig_log_given_up_offsets_total > 0 and on (job, instance) time() - process_start_time_seconds < 3600) or increase(kraftig_log_given_up_offsets_total[1h]) > 0
        labels:
          severity: critical
        annotations:
          summary: Records were given up, by their only replica or by an operator
          description: 'Offsets that {{ $labels.instance }} has given up in the last hour: about {{ $value | printf "%.0f" }}.'
          runbook_url: '{{ or $externalLabels.kraftig_docs "docs" }}/troubleshooting.md#records-are-lost'
      - alert: KraftigScrubOverdue
        expr: kraftig_log_scrub_age_seconds > 14 * 86400 or (time() - process_start_time_seconds > 14 * 86400 and on (job, instance) kraftig_log_scrubbed_bytes_total unless on (job, instance) kraftig_log_scrub_age_seconds)
        labels:
          severity: warning
        annotations:
          summary: No scrub of a log directory has ended for 14 days
          description: 'No scrub of {{ or $labels.directory "any log directory" }} on {{ $labels.instance }} has ended for {{ $value | humanizeDuration }}.'
          runbook_url: '{{ or $externalLabels.kraftig_docs "docs" }}/troubleshooting.md#files-are-damaged'

  - name: kraftig-tiering
    rules:
      - alert: KraftigUploadsFallBehind
        expr: kafka_server_brokertopicmetrics_remotecopylagbytes > 0 and delta(kafka_server_brokertopicmetrics_remotecopylagbytes[15m]) >= 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: The backlog of uploads does not shrink, so its segments stay on the disk
          description: 'Broker {{ $labels.instance }} has {{ $value | humanize1024 }}B to upload.'
          runbook_url: '{{ or $externalLabels.kraftig_docs "docs" }}/troubleshooting.md#the-store-fails'
      # A single error can count for 5 minutes.
      - alert: KraftigStoreFails
        expr: kraftig_tiering_store_failing > 0
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: A broker cannot use the store of tiered topics. Its log has the reason
          description: 'Requests of {{ $labels.instance }} to the store fail. Segments stay on its disk, and reads of remote records can fail.'
          runbook_url: '{{ or $externalLabels.kraftig_docs "docs" }}/troubleshooting.md#the-store-fails'
      - alert: KraftigStoreNotShared
        expr: kraftig_tiering_store_not_shared > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: The brokers have different stores, so segments stay on the disks
          description: 'Broker {{ $labels.instance }} does not have the same store as another broker of {{ $labels.job }}.'
          runbook_url: '{{ or $externalLabels.kraftig_docs "docs" }}/troubleshooting.md#the-store-fails'
      - alert: KraftigRemoteObjectsMissing
        expr: kraftig_tiering_replicas_missing_objects > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: The store of a broker lacks remote segments of its replicas
          description: 'Replicas on {{ $labels.instance }} with segments that are not in its store: {{ $value | printf "%.0f" }}.'
          runbook_url: '{{ or $externalLabels.kraftig_docs "docs" }}/troubleshooting.md#remote-records-are-missing'
      - alert: KraftigTieringWaits
        expr: kraftig_tiering_waiting_partitions > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A leader has not read the list of remote segments, and neither uploads nor serves them
          description: 'Partitions that {{ $labels.instance }} leads and that wait for __remote_log_metadata: {{ $value | printf "%.0f" }}.'
          runbook_url: '{{ or $externalLabels.kraftig_docs "docs" }}/troubleshooting.md#the-store-fails'
      - alert: KraftigRemoteRecordsMissing
        expr: kraftig_tiering_partitions_with_gap > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: No segment has some offsets of a tiered partition. Consumers stop there
          description: 'Tiered partitions that {{ $labels.instance }} leads and that have a gap: {{ $value | printf "%.0f" }}.'
          runbook_url: '{{ or $externalLabels.kraftig_docs "docs" }}/troubleshooting.md#remote-records-are-missing'

  - name: kraftig-clients
    rules:
      - alert: KraftigGroupFallsBehind
        expr: kafka_consumergroup_lag_sum > 10000 and delta(kafka_consumergroup_lag_sum[10m]) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The lag of a group is above 10,000 offsets, and grows
          description: 'Group {{ $labels.consumergroup }} of {{ $labels.job }} is {{ $value | printf "%.0f" }} offsets behind in topic {{ $labels.topic }}.'
          runbook_url: '{{ or $externalLabels.kraftig_docs "docs" }}/troubleshooting.md#a-group-falls-behind'
      # The count relies on the timestamps of records, which may be old. So a partition must also have
      # been blocked for 10 minutes.
      - alert: KraftigTransactionHangs
        expr: kafka_server_replicamanager_partitionswithlatetransactionscount > 0 and on (job, instance) (resets(kafka_cluster_partition_laststableoffsetlag[10m]) == 0 and kafka_cluster_partition_laststableoffsetlag offset 10m)
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: A transaction has outlasted its timeout, and blocks consumers of committed records
          description: 'Partitions that {{ $labels.instance }} leads and that a transaction blocks: {{ $value | printf "%.0f" }}.'
          runbook_url: '{{ or $externalLabels.kraftig_docs "docs" }}/troubleshooting.md#a-transaction-hangs'
      - alert: KraftigServerErrors
        expr: rate(kafka_network_requestmetrics_errors_total{error="UNKNOWN_SERVER_ERROR"}[5m]) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Requests fail with an unexpected error. The node's log has the reason
          description: 'On {{ $labels.instance }}, {{ $value | printf "%.2f" }} {{ $labels.request }} requests per second fail with {{ $labels.error }}.'
          runbook_url: '{{ or $externalLabels.kraftig_docs "docs" }}/troubleshooting.md#report-a-bug'
      # A busy disk causes single errors. A client that is stuck repeats its request more often.
      - alert: KraftigStorageErrors
        expr: rate(kafka_network_requestmetrics_errors_total{error="KAFKA_STORAGE_ERROR"}[3m]) > 0.1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Requests fail because of a disk, a damaged file or a remote segment
          description: 'On {{ $labels.instance }}, {{ $value | printf "%.2f" }} {{ $labels.request }} requests per second fail with {{ $labels.error }}.'
          runbook_url: '{{ or $externalLabels.kraftig_docs "docs" }}/troubleshooting.md#writes-fail'
      - alert: KraftigLoginsFail
        expr: rate(kafka_server_socket_server_metrics_failed_authentication_total[5m]) > 0.1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: More than one login in 10 seconds fails. The node's log has the addresses
          description: 'On listener {{ $labels.listener }} of {{ $labels.instance }}, {{ $value | printf "%.2f" }} logins per second fail.'
          runbook_url: '{{ or $externalLabels.kraftig_docs "docs" }}/troubleshooting.md#logins-fail'
