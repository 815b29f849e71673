# Alert rules for nodes that are scraped as job "kafka", as deploy/prometheus.yml and the Helm chart do.
# docs/operate/monitoring.md lists them. Test: promtool test rules tests/release/alerts_test.yml
groups:
  - name: cairn
    rules:
      - alert: CairnNodeDown
        expr: up{job="kafka"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot be scraped. Check its process and its log."

      - alert: CairnNoActiveController
        # By the known leader, not by activecontrollercount, so that it also works when only brokers are left.
        expr: max by (namespace, strimzi_io_cluster) (kafka_server_raftmetrics_current_leader{job="kafka"}) < 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The metadata quorum has no leader. Start a majority of the controllers.

      - alert: CairnOfflinePartitions
        expr: sum by (namespace, strimzi_io_cluster) (kafka_controller_kafkacontroller_offlinepartitionscount{job="kafka"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Partitions without a leader: {{ $value }}. Run `cairn doctor`."

      - alert: CairnUnderMinIsr
        expr: sum by (namespace, strimzi_io_cluster) (kafka_server_replicamanager_underminisrpartitioncount{job="kafka"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Partitions below min.insync.replicas, which reject acks=all: {{ $value }}. Run `cairn doctor`."

      - alert: CairnUnderReplicatedPartitions
        expr: sum by (namespace, strimzi_io_cluster) (kafka_server_replicamanager_underreplicatedpartitions{job="kafka"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Under-replicated partitions: {{ $value }}. Run `cairn doctor`."

      - alert: CairnSecondCluster
        expr: cairn_quorum_conflict{job="kafka"} > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is contacted by a cluster whose metadata it lacks. See its log."

      - alert: CairnReplicasOnUnregisteredBroker
        expr: cairn_replicas_on_unregistered_brokers{job="kafka"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Replicas on unregistered brokers: {{ $value }}. Run `cairn rebalance`."

      - alert: CairnBalancerStalled
        expr: max by (namespace, strimzi_io_cluster) (cairn_balancer_state{job="kafka", state="stalled"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The balancer cannot make moves that are needed. Run `cairn rebalance --status`.

      - alert: CairnBalancerPaused
        expr: max by (namespace, strimzi_io_cluster) (cairn_balancer_paused{job="kafka"}) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: The balancer is paused, and replaces no lost replicas. Run `cairn rebalance --resume`, or set balancer.enable=false.

      - alert: CairnHangingTransaction
        expr: kafka_server_replicamanager_partitionswithlatetransactionscount{job="kafka"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Partitions with an overdue transaction on {{ $labels.instance }}: {{ $value }}. Run `cairn doctor`."

      - alert: CairnUncleanLeaderElection
        # A node's counter jumps from 0 to all earlier elections when it becomes the active controller.
        expr: |
          max by (namespace, strimzi_io_cluster) (kafka_controller_controllerstats_uncleanleaderelections_total{job="kafka"})
          > max by (namespace, strimzi_io_cluster) (max_over_time(
            kafka_controller_controllerstats_uncleanleaderelections_total{job="kafka"}[1h] offset 15m))
        labels: {severity: critical}
        annotations:
          summary: A replica outside the ISR became leader, so acknowledged records may be lost. See the console's events.

      - alert: CairnRecordsSetAside
        expr: cairn_log_set_aside_directories{job="kafka", state="lost"} > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has set aside records that their partitions have lost. Run `cairn doctor`."

      - alert: CairnLogDirectoryOffline
        expr: kafka_log_logmanager_offlinelogdirectorycount{job="kafka"} > 0
        labels: {severity: critical}
        annotations:
          summary: "A log directory of {{ $labels.instance }} is offline. /readyz names it; replace the disk and restart."

      - alert: CairnDiskAlmostFull
        expr: cairn_log_directory_available_bytes{job="kafka"} / cairn_log_directory_size_bytes{job="kafka"} < 0.15
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.path }} on {{ $labels.instance }} has {{ $value | humanizePercentage }} free. Add space or lower retention."

      - alert: CairnDiskFull
        expr: cairn_log_full_directories{job="kafka"} > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "A log directory of {{ $labels.instance }} is full. Add space or lower retention."

      - alert: CairnCorruptRecords
        expr: cairn_log_damaged{job="kafka"} > 0
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has corrupt records that no other replica has repaired. /readyz names the partitions."

      - alert: CairnCertificateExpiresSoon
        expr: kafka_server_certificate_days{job="kafka"} < 14
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The TLS certificate of listener {{ $labels.listener }} on {{ $labels.instance }} has under 14 days left. Renew it."

      - alert: CairnFileDescriptorsLow
        expr: process_open_fds{job="kafka"} / process_max_fds{job="kafka"} > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses over 90% of its file descriptors. Raise the limit or set max.connections."

      - alert: CairnClockJumped
        expr: cairn_clock_doubted{job="kafka"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The system clock of {{ $labels.instance }} differs from the other nodes'. Check NTP."

      - alert: CairnConsumerGroupStalled
        # The series move between nodes with the group's coordinator, hence the subqueries.
        expr: |
          min_over_time(sum by (namespace, strimzi_io_cluster, consumergroup, topic) (kafka_consumergroup_lag_sum{job="kafka"})[5m:1m]) > 0
          and changes(sum by (namespace, strimzi_io_cluster, consumergroup, topic) (kafka_consumergroup_current_offset_sum{job="kafka"})[5m:1m]) == 0
          and on (namespace, strimzi_io_cluster, consumergroup) kafka_consumergroup_members{job="kafka"} > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.consumergroup }} has members and lag in {{ $labels.topic }}, but commits no progress. Run `cairn group describe -- '{{ reReplaceAll `'` `'\\''` $labels.consumergroup }}'`."

      - alert: CairnShareGroupBehind
        expr: max by (namespace, strimzi_io_cluster, group, topic) (cairn_share_lag_seconds{job="kafka"}) > 900
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A record of {{ $labels.topic }} has been due in share group {{ $labels.group }} for {{ $value }} seconds. Check its workers."

      - alert: CairnDeadLetterTopicFailing
        expr: max by (namespace, strimzi_io_cluster, group, topic, cause) (cairn_share_dead_letter_fault{job="kafka"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The dead-letter topic {{ $labels.topic }} of share group {{ $labels.group }} does not work: {{ $labels.cause }}."

      - alert: CairnShareGroupAtWaitingLimit
        expr: cairn_share_partitions_at_waiting_limit{job="kafka"} > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} leads share-partitions that take in no new records: {{ $value }}. Run `cairn doctor`."

      - alert: CairnWaitingRecordsDeleted
        expr: increase(cairn_share_waiting_records_deleted_total{job="kafka"}[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has deleted records that waited in a share group. Run `cairn doctor`."

      - alert: CairnTableBehind
        expr: max by (topic) (cairn_table_lag_seconds{job="kafka"}) > 600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The Iceberg table of {{ $labels.topic }} has lacked records for {{ $value }} seconds. Run `cairn table list`."

      - alert: CairnTableGap
        expr: time() - max by (topic) (cairn_table_last_gap_timestamp_seconds{job="kafka"} > 0) < 3600
        labels: {severity: warning}
        annotations:
          summary: "The Iceberg table of {{ $labels.topic }} differs from its topic in a range of offsets. Run `cairn table describe {{ $labels.topic }}`."

      - alert: CairnRemoteUploadFailing
        expr: increase(kafka_server_brokertopicmetrics_remotecopyerrors_total{job="kafka", topic=""}[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot upload to the remote store, and keeps its segments on disk. Run `cairn doctor`."

      - alert: CairnRemoteUploadLagging
        expr: kafka_server_brokertopicmetrics_remotecopylagbytes{job="kafka", topic=""} > 4 * 2^30
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize1024 }}B to upload. Check the store, the copy quota and open transactions."

      - alert: CairnBackupBehind
        # A broker that is cut off has an old point in its metadata, so one broker with a current point is enough.
        expr: >-
          max by (namespace, strimzi_io_cluster) (cairn_backup_state{job="kafka", state=~"behind|not_examined"}) > 0
          unless max by (namespace, strimzi_io_cluster) (cairn_backup_state{job="kafka", state="current"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The newest restorable point is older than three upload intervals. Run `cairn backup status`.

      - alert: CairnBackupNotRestorable
        expr: max by (namespace, strimzi_io_cluster) (cairn_backup_state{job="kafka", state=~"not_in_force|no_point"}) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: The backup is switched on, but is not in force or has no restorable point. Run `cairn backup status`.

      - alert: CairnMirrorFailed
        expr: sum by (namespace, strimzi_io_cluster, mirror) (cairn_mirror_failed_partitions{job="kafka"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Mirror {{ $labels.mirror }} has stopped copying partitions: {{ $value }}. Run `cairn mirror describe {{ $labels.mirror }}`."

      - alert: CairnMirrorLagging
        expr: max by (namespace, strimzi_io_cluster, mirror) (cairn_mirror_lag_seconds{job="kafka"}) > 300
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Mirror {{ $labels.mirror }} is {{ $value }} seconds behind its source. Run `cairn mirror describe {{ $labels.mirror }}`."

      - alert: CairnMirrorProblems
        expr: max by (namespace, strimzi_io_cluster, mirror) (cairn_mirror_problems{job="kafka"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Mirror {{ $labels.mirror }} cannot copy some topics, configs, ACLs or group offsets. Run `cairn mirror describe {{ $labels.mirror }}`."
