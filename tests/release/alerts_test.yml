# promtool test rules tests/release/alerts_test.yml
# Each alert fires for a series that is bad for long enough, and not for a good one or a short blip.
rule_files: [../../deploy/alerts.yml]
evaluation_interval: 1m
tests:
  - name: CairnNodeDown
    interval: 1m
    input_series:
      - series: up{job="kafka", instance="a"}
        values: 1+0x1 0+0x30
      - series: up{job="kafka", instance="b"}
        values: 1+0x32
    alert_rule_test:
      - {alertname: CairnNodeDown, eval_time: 3m, exp_alerts: []}
      - alertname: CairnNodeDown
        eval_time: 4m
        exp_alerts:
          - exp_labels: {severity: warning, job: kafka, instance: a}
            exp_annotations:
              summary: "a cannot be scraped. Check its process and its log."

  - name: CairnNoActiveController, where node 0 is a valid leader
    interval: 1m
    input_series:
      - series: kafka_server_raftmetrics_current_leader{job="kafka", instance="a", strimzi_io_cluster="one"}
        values: 1 1 -1+0x9
      - series: kafka_server_raftmetrics_current_leader{job="kafka", instance="b", strimzi_io_cluster="one"}
        values: 1 1 -1+0x9
      - series: kafka_server_raftmetrics_current_leader{job="kafka", instance="c", strimzi_io_cluster="two"}
        values: 0+0x11
      - series: kafka_server_raftmetrics_current_leader{job="kafka", instance="d", strimzi_io_cluster="two"}
        values: -1+0x11
    alert_rule_test:
      - {alertname: CairnNoActiveController, eval_time: 2m, exp_alerts: []}
      - alertname: CairnNoActiveController
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: critical, strimzi_io_cluster: one}
            exp_annotations:
              summary: "The metadata quorum has no leader. Start a majority of the controllers."

  - name: CairnOfflinePartitions
    interval: 1m
    input_series:
      - series: kafka_controller_kafkacontroller_offlinepartitionscount{job="kafka", instance="a", strimzi_io_cluster="one"}
        values: 0 0 2+0x30
      - series: kafka_controller_kafkacontroller_offlinepartitionscount{job="kafka", instance="b", strimzi_io_cluster="one"}
        values: 0 0 1+0x30
      - series: kafka_controller_kafkacontroller_offlinepartitionscount{job="kafka", instance="c", strimzi_io_cluster="two"}
        values: 0+0x32
    alert_rule_test:
      - {alertname: CairnOfflinePartitions, eval_time: 2m, exp_alerts: []}
      - alertname: CairnOfflinePartitions
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: critical, strimzi_io_cluster: one}
            exp_annotations:
              summary: "Partitions without a leader: 3. Run `cairn doctor`."

  - name: CairnUnderMinIsr
    interval: 1m
    input_series:
      - series: kafka_server_replicamanager_underminisrpartitioncount{job="kafka", instance="a", strimzi_io_cluster="one"}
        values: 0 0 2+0x30
      - series: kafka_server_replicamanager_underminisrpartitioncount{job="kafka", instance="b", strimzi_io_cluster="one"}
        values: 0 0 1+0x30
      - series: kafka_server_replicamanager_underminisrpartitioncount{job="kafka", instance="c", strimzi_io_cluster="two"}
        values: 0+0x32
    alert_rule_test:
      - {alertname: CairnUnderMinIsr, eval_time: 2m, exp_alerts: []}
      - alertname: CairnUnderMinIsr
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: critical, strimzi_io_cluster: one}
            exp_annotations:
              summary: "Partitions below min.insync.replicas, which reject acks=all: 3. Run `cairn doctor`."

  - name: CairnUnderReplicatedPartitions
    interval: 1m
    input_series:
      - series: kafka_server_replicamanager_underreplicatedpartitions{job="kafka", instance="a", strimzi_io_cluster="one"}
        values: 0 0 2+0x30
      - series: kafka_server_replicamanager_underreplicatedpartitions{job="kafka", instance="b", strimzi_io_cluster="one"}
        values: 0 0 1+0x30
      - series: kafka_server_replicamanager_underreplicatedpartitions{job="kafka", instance="c", strimzi_io_cluster="two"}
        values: 0+0x32
    alert_rule_test:
      - {alertname: CairnUnderReplicatedPartitions, eval_time: 11m, exp_alerts: []}
      - alertname: CairnUnderReplicatedPartitions
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: warning, strimzi_io_cluster: one}
            exp_annotations:
              summary: "Under-replicated partitions: 3. Run `cairn doctor`."

  - name: CairnSecondCluster
    interval: 1m
    input_series:
      - series: cairn_quorum_conflict{job="kafka", instance="a"}
        values: 0 0 1+0x10
    alert_rule_test:
      - {alertname: CairnSecondCluster, eval_time: 2m, exp_alerts: []}
      - alertname: CairnSecondCluster
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: critical, job: kafka, instance: a}
            exp_annotations:
              summary: "a is contacted by a cluster whose metadata it lacks. See its log."

  - name: CairnReplicasOnUnregisteredBroker
    interval: 1m
    input_series:
      - series: cairn_replicas_on_unregistered_brokers{job="kafka", instance="a"}
        values: 0 0 1+0x10
    alert_rule_test:
      - {alertname: CairnReplicasOnUnregisteredBroker, eval_time: 6m, exp_alerts: []}
      - alertname: CairnReplicasOnUnregisteredBroker
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: warning, job: kafka, instance: a}
            exp_annotations:
              summary: "Replicas on unregistered brokers: 1. Run `cairn rebalance`."

  - name: CairnHangingTransaction
    interval: 1m
    input_series:
      - series: kafka_server_replicamanager_partitionswithlatetransactionscount{job="kafka", instance="a"}
        values: 0 0 1+0x10
    alert_rule_test:
      - {alertname: CairnHangingTransaction, eval_time: 6m, exp_alerts: []}
      - alertname: CairnHangingTransaction
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: warning, job: kafka, instance: a}
            exp_annotations:
              summary: "Partitions with an overdue transaction on a: 1. Run `cairn doctor`."

  - name: CairnUncleanLeaderElection, but not for a failover of the controller at 20m
    interval: 1m
    input_series:
      - series: kafka_controller_controllerstats_uncleanleaderelections_total{job="kafka", instance="a", strimzi_io_cluster="one"}
        values: 2+0x19 0+0x40
      - series: kafka_controller_controllerstats_uncleanleaderelections_total{job="kafka", instance="b", strimzi_io_cluster="one"}
        values: 0+0x19 2+0x9 3+0x30
    alert_rule_test:
      - {alertname: CairnUncleanLeaderElection, eval_time: 25m, exp_alerts: []}
      - alertname: CairnUncleanLeaderElection
        eval_time: 31m
        exp_alerts:
          - exp_labels: {severity: critical, strimzi_io_cluster: one}
            exp_annotations:
              summary: "A replica outside the ISR became leader, so acknowledged records may be lost. See the console's events."
      - {alertname: CairnUncleanLeaderElection, eval_time: 50m, exp_alerts: []}

  - name: CairnRecordsSetAside
    interval: 1m
    input_series:
      - series: cairn_log_set_aside_directories{job="kafka", instance="a", state="lost"}
        values: 0+0x1 1+0x30
      - series: cairn_log_set_aside_directories{job="kafka", instance="b", state="uncommitted"}
        values: 1+0x32
    alert_rule_test:
      - {alertname: CairnRecordsSetAside, eval_time: 1m, exp_alerts: []}
      - alertname: CairnRecordsSetAside
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: critical, job: kafka, instance: a, state: lost}
            exp_annotations:
              summary: "a has set aside records that their partitions have lost. Run `cairn doctor`."

  - name: CairnLogDirectoryOffline
    interval: 1m
    input_series:
      - series: kafka_log_logmanager_offlinelogdirectorycount{job="kafka", instance="a"}
        values: 0+0x1 1+0x30
      - series: kafka_log_logmanager_offlinelogdirectorycount{job="kafka", instance="b"}
        values: 0+0x32
    alert_rule_test:
      - {alertname: CairnLogDirectoryOffline, eval_time: 1m, exp_alerts: []}
      - alertname: CairnLogDirectoryOffline
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: critical, job: kafka, instance: a}
            exp_annotations:
              summary: "A log directory of a is offline. /readyz names it; replace the disk and restart."

  - name: CairnDiskAlmostFull
    interval: 1m
    input_series:
      - series: cairn_log_directory_available_bytes{job="kafka", instance="a", path="/data"}
        values: 16+0x1 10+0x30
      - series: cairn_log_directory_available_bytes{job="kafka", instance="b", path="/data"}
        values: 16+0x32
      - series: cairn_log_directory_size_bytes{job="kafka", instance="a", path="/data"}
        values: 100+0x32
      - series: cairn_log_directory_size_bytes{job="kafka", instance="b", path="/data"}
        values: 100+0x32
    alert_rule_test:
      - {alertname: CairnDiskAlmostFull, eval_time: 6m, exp_alerts: []}
      - alertname: CairnDiskAlmostFull
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: warning, job: kafka, instance: a, path: /data}
            exp_annotations:
              summary: "/data on a has 10% free. Add space or lower retention."

  - name: CairnDiskFull
    interval: 1m
    input_series:
      - series: cairn_log_full_directories{job="kafka", instance="a"}
        values: 0+0x1 1+0x30
      - series: cairn_log_full_directories{job="kafka", instance="b"}
        values: 0+0x32
    alert_rule_test:
      - {alertname: CairnDiskFull, eval_time: 2m, exp_alerts: []}
      - alertname: CairnDiskFull
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: critical, job: kafka, instance: a}
            exp_annotations:
              summary: "A log directory of a is full. Add space or lower retention."

  - name: CairnCorruptRecords
    interval: 1m
    input_series:
      - series: cairn_log_damaged{job="kafka", instance="a"}
        values: 0+0x1 1+0x30
      - series: cairn_log_damaged{job="kafka", instance="b"}
        values: 0+0x32
    alert_rule_test:
      - {alertname: CairnCorruptRecords, eval_time: 16m, exp_alerts: []}
      - alertname: CairnCorruptRecords
        eval_time: 17m
        exp_alerts:
          - exp_labels: {severity: critical, job: kafka, instance: a}
            exp_annotations:
              summary: "a has corrupt records that no other replica has repaired. /readyz names the partitions."

  - name: CairnCertificateExpiresSoon
    interval: 1m
    input_series:
      - series: kafka_server_certificate_days{job="kafka", instance="a", listener="SSL"}
        values: 15+0x1 13+0x30
      - series: kafka_server_certificate_days{job="kafka", instance="b", listener="SSL"}
        values: 15+0x32
    alert_rule_test:
      - {alertname: CairnCertificateExpiresSoon, eval_time: 11m, exp_alerts: []}
      - alertname: CairnCertificateExpiresSoon
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: warning, job: kafka, instance: a, listener: SSL}
            exp_annotations:
              summary: "The TLS certificate of listener SSL on a has under 14 days left. Renew it."

  - name: CairnFileDescriptorsLow
    interval: 1m
    input_series:
      - series: process_open_fds{job="kafka", instance="a"}
        values: 89+0x1 91+0x30
      - series: process_open_fds{job="kafka", instance="b"}
        values: 89+0x32
      - series: process_max_fds{job="kafka", instance="a"}
        values: 100+0x32
      - series: process_max_fds{job="kafka", instance="b"}
        values: 100+0x32
    alert_rule_test:
      - {alertname: CairnFileDescriptorsLow, eval_time: 6m, exp_alerts: []}
      - alertname: CairnFileDescriptorsLow
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: warning, job: kafka, instance: a}
            exp_annotations:
              summary: "a uses over 90% of its file descriptors. Raise the limit or set max.connections."

  - name: CairnClockJumped
    interval: 1m
    input_series:
      - series: cairn_clock_doubted{job="kafka", instance="a"}
        values: 0+0x1 1+0x30
      - series: cairn_clock_doubted{job="kafka", instance="b"}
        values: 0+0x32
    alert_rule_test:
      - {alertname: CairnClockJumped, eval_time: 6m, exp_alerts: []}
      - alertname: CairnClockJumped
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: warning, job: kafka, instance: a}
            exp_annotations:
              summary: "The system clock of a differs from the other nodes'. Check NTP."

  - name: CairnConsumerGroupStalled
    interval: 1m
    input_series:
      - series: kafka_consumergroup_lag_sum{job="kafka", consumergroup="stuck", topic="t"}
        values: 5+0x20
      - series: kafka_consumergroup_current_offset_sum{job="kafka", consumergroup="stuck", topic="t"}
        values: 9+0x20
      - series: kafka_consumergroup_members{job="kafka", consumergroup="stuck"}
        values: 1+0x20
      - series: kafka_consumergroup_lag_sum{job="kafka", consumergroup="busy", topic="t"}
        values: 5+0x20
      - series: kafka_consumergroup_current_offset_sum{job="kafka", consumergroup="busy", topic="t"}
        values: 9+1x20
      - series: kafka_consumergroup_members{job="kafka", consumergroup="busy"}
        values: 1+0x20
      - series: kafka_consumergroup_lag_sum{job="kafka", consumergroup="idle", topic="t"}
        values: 0+0x20
      - series: kafka_consumergroup_current_offset_sum{job="kafka", consumergroup="idle", topic="t"}
        values: 9+0x20
      - series: kafka_consumergroup_members{job="kafka", consumergroup="idle"}
        values: 1+0x20
      - series: kafka_consumergroup_lag_sum{job="kafka", consumergroup="empty", topic="t"}
        values: 5+0x20
      - series: kafka_consumergroup_current_offset_sum{job="kafka", consumergroup="empty", topic="t"}
        values: 9+0x20
      - series: kafka_consumergroup_members{job="kafka", consumergroup="empty"}
        values: 0+0x20
    alert_rule_test:
      - {alertname: CairnConsumerGroupStalled, eval_time: 9m, exp_alerts: []}
      - alertname: CairnConsumerGroupStalled
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, consumergroup: stuck, topic: t}
            exp_annotations:
              summary: "Group stuck has members and lag in t, but commits no progress. Run `cairn group describe -- 'stuck'`."

  - name: CairnMirrorFailed
    interval: 1m
    input_series:
      - series: cairn_mirror_failed_partitions{job="kafka", mirror="bad"}
        values: 2+0x20
      - series: cairn_mirror_failed_partitions{job="kafka", mirror="good"}
        values: 0+0x20
    alert_rule_test:
      - {alertname: CairnMirrorFailed, eval_time: 0m, exp_alerts: []}
      - alertname: CairnMirrorFailed
        eval_time: 1m
        exp_alerts:
          - exp_labels: {severity: warning, mirror: bad}
            exp_annotations:
              summary: "Mirror bad has stopped copying partitions: 2. Run `cairn mirror describe bad`."

  - name: CairnMirrorLagging
    interval: 1m
    input_series:
      - series: cairn_mirror_lag_seconds{job="kafka", mirror="bad", topic="t"}
        values: 302+0x20
      - series: cairn_mirror_lag_seconds{job="kafka", mirror="good", topic="t"}
        values: 300+0x20
    alert_rule_test:
      - {alertname: CairnMirrorLagging, eval_time: 9m, exp_alerts: []}
      - alertname: CairnMirrorLagging
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, mirror: bad}
            exp_annotations:
              summary: "Mirror bad is 302 seconds behind its source. Run `cairn mirror describe bad`."

  - name: CairnShareGroupBehind
    interval: 1m
    input_series:
      # The group's coordinator moves from a to b.
      - series: cairn_share_lag_seconds{job="kafka", instance="a", group="bad", topic="jobs"}
        values: 1000 1060 1120 stale
      - series: cairn_share_lag_seconds{job="kafka", instance="b", group="bad", topic="jobs"}
        values: _ _ _ 1180+60x10
      - series: cairn_share_lag_seconds{job="kafka", instance="a", group="good", topic="jobs"}
        values: 1000 1000 30+0x10
    alert_rule_test:
      - {alertname: CairnShareGroupBehind, eval_time: 4m, exp_alerts: []}
      - alertname: CairnShareGroupBehind
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: warning, group: bad, topic: jobs}
            exp_annotations:
              summary: "A record of jobs has been due in share group bad for 1360 seconds. Check its workers."

  - name: CairnDeadLetterTopicFailing
    interval: 1m
    input_series:
      - series: cairn_share_dead_letter_fault{job="kafka", instance="a", group="bad", topic="dlq.bad", cause="it does not exist"}
        values: 1+0x10
      - series: cairn_share_dead_letter_fault{job="kafka", instance="b", group="bad", topic="dlq.bad", cause="it does not exist"}
        values: 1+0x10
      - series: cairn_share_dead_letter_fault{job="kafka", instance="good"}
        values: 0+0x10
    alert_rule_test:
      - {alertname: CairnDeadLetterTopicFailing, eval_time: 4m, exp_alerts: []}
      - alertname: CairnDeadLetterTopicFailing
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: warning, group: bad, topic: dlq.bad, cause: it does not exist}
            exp_annotations:
              summary: "The dead-letter topic dlq.bad of share group bad does not work: it does not exist."

  - name: CairnShareGroupAtWaitingLimit
    interval: 1m
    input_series:
      - series: cairn_share_partitions_at_waiting_limit{job="kafka", instance="bad"}
        values: 2+0x20
      - series: cairn_share_partitions_at_waiting_limit{job="kafka", instance="good"}
        values: 1 1 0+0x18
    alert_rule_test:
      - {alertname: CairnShareGroupAtWaitingLimit, eval_time: 9m, exp_alerts: []}
      - alertname: CairnShareGroupAtWaitingLimit
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, job: kafka, instance: bad}
            exp_annotations:
              summary: "bad leads share-partitions that take in no new records: 2. Run `cairn doctor`."

  - name: CairnWaitingRecordsDeleted
    interval: 1m
    input_series:
      - series: cairn_share_waiting_records_deleted_total{job="kafka", instance="bad"}
        values: 0 0 0 5+0x30
      - series: cairn_share_waiting_records_deleted_total{job="kafka", instance="good"}
        values: 7+0x33
    alert_rule_test:
      - {alertname: CairnWaitingRecordsDeleted, eval_time: 25m, exp_alerts: []}
      - alertname: CairnWaitingRecordsDeleted
        eval_time: 4m
        exp_alerts:
          - exp_labels: {severity: warning, job: kafka, instance: bad}
            exp_annotations:
              summary: "bad has deleted records that waited in a share group. Run `cairn doctor`."

  - name: CairnTableBehind
    interval: 1m
    input_series:
      - series: cairn_table_lag_seconds{job="kafka", topic="bad"}
        values: 700+0x20
      - series: cairn_table_lag_seconds{job="kafka", topic="good"}
        values: 700 700 0+0x18
    alert_rule_test:
      - {alertname: CairnTableBehind, eval_time: 4m, exp_alerts: []}
      - alertname: CairnTableBehind
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: warning, topic: bad}
            exp_annotations:
              summary: "The Iceberg table of bad has lacked records for 700 seconds. Run `cairn table list`."

  - name: CairnTableGap
    interval: 1m
    input_series:
      - series: cairn_table_last_gap_timestamp_seconds{job="kafka", topic="bad"}
        values: 0 0 120+0x70
      - series: cairn_table_last_gap_timestamp_seconds{job="kafka", topic="good"}
        values: 0+0x72
    alert_rule_test:
      - {alertname: CairnTableGap, eval_time: 63m, exp_alerts: []}
      - alertname: CairnTableGap
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: warning, topic: bad}
            exp_annotations:
              summary: "The Iceberg table of bad differs from its topic in a range of offsets. Run `cairn table describe bad`."

  - name: CairnMirrorProblems
    interval: 1m
    input_series:
      - series: cairn_mirror_problems{job="kafka", mirror="bad"}
        values: 2+0x20
      - series: cairn_mirror_problems{job="kafka", mirror="good"}
        values: 0+0x20
    alert_rule_test:
      - {alertname: CairnMirrorProblems, eval_time: 9m, exp_alerts: []}
      - alertname: CairnMirrorProblems
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, mirror: bad}
            exp_annotations:
              summary: "Mirror bad cannot copy some topics, configs, ACLs or group offsets. Run `cairn mirror describe bad`."

  - name: CairnRemoteUploadFailing
    interval: 1m
    input_series:
      - series: kafka_server_brokertopicmetrics_remotecopyerrors_total{job="kafka", instance="bad"}
        values: 0+2x20
      - series: kafka_server_brokertopicmetrics_remotecopyerrors_total{job="kafka", instance="bad", topic="t"}
        values: 0+2x20
      - series: kafka_server_brokertopicmetrics_remotecopyerrors_total{job="kafka", instance="once"}
        values: 0 1+0x19
    alert_rule_test:
      - {alertname: CairnRemoteUploadFailing, eval_time: 10m, exp_alerts: []}
      - alertname: CairnRemoteUploadFailing
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: warning, job: kafka, instance: bad}
            exp_annotations:
              summary: "bad cannot upload to the remote store, and keeps its segments on disk. Run `cairn doctor`."

  - name: CairnBackupBehind
    interval: 1m
    input_series:
      - series: cairn_backup_state{job="kafka", namespace="bad", instance="1", state="behind"}
        values: 1 1 1 0+0x10
      - series: cairn_backup_state{job="kafka", namespace="bad", instance="1", state="not_examined"}
        values: 0 0 0 1+0x10
      - series: cairn_backup_state{job="kafka", namespace="bad", instance="1", state="current"}
        values: 0+0x13
      - series: cairn_backup_state{job="kafka", namespace="good", instance="cut-off", state="not_examined"}
        values: 1+0x13
      - series: cairn_backup_state{job="kafka", namespace="good", instance="2", state="current"}
        values: 1+0x13
      - series: cairn_backup_state{job="kafka", namespace="none", instance="1", state="off"}
        values: 1+0x13
    alert_rule_test:
      - {alertname: CairnBackupBehind, eval_time: 4m, exp_alerts: []}
      - alertname: CairnBackupBehind
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: bad}
            exp_annotations:
              summary: The newest restorable point is older than three upload intervals. Run `cairn backup status`.

  - name: CairnBackupNotRestorable
    interval: 1m
    input_series:
      - series: cairn_backup_state{job="kafka", namespace="bad", state="not_in_force"}
        values: 1+0x35
      - series: cairn_backup_state{job="kafka", namespace="new", state="no_point"}
        values: 1+0x20 0+0x14
    alert_rule_test:
      - {alertname: CairnBackupNotRestorable, eval_time: 29m, exp_alerts: []}
      - alertname: CairnBackupNotRestorable
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: bad}
            exp_annotations:
              summary: The backup is switched on, but is not in force or has no restorable point. Run `cairn backup status`.

  - name: CairnRemoteUploadLagging
    interval: 1m
    input_series:
      - series: kafka_server_brokertopicmetrics_remotecopylagbytes{job="kafka", instance="bad"}
        values: 5368709120+0x20
      - series: kafka_server_brokertopicmetrics_remotecopylagbytes{job="kafka", instance="good"}
        values: 1073741824+0x20
    alert_rule_test:
      - {alertname: CairnRemoteUploadLagging, eval_time: 14m, exp_alerts: []}
      - alertname: CairnRemoteUploadLagging
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, job: kafka, instance: bad}
            exp_annotations:
              summary: "bad has 5GiB to upload. Check the store, the copy quota and open transactions."

  - name: CairnBalancerStalled, across a controller failover
    interval: 1m
    input_series:
      - series: cairn_balancer_state{job="kafka", instance="a", strimzi_io_cluster="one", state="stalled"}
        values: 1+0x7 stale
      - series: cairn_balancer_state{job="kafka", instance="b", strimzi_io_cluster="one", state="stalled"}
        values: _x8 1+0x12
      - series: cairn_balancer_state{job="kafka", instance="c", strimzi_io_cluster="two", state="stalled"}
        values: 1+0x4 0+0x15
      - series: cairn_balancer_state{job="kafka", instance="c", strimzi_io_cluster="two", state="moving"}
        values: 0+0x4 1+0x15
    alert_rule_test:
      - {alertname: CairnBalancerStalled, eval_time: 14m, exp_alerts: []}
      - alertname: CairnBalancerStalled
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, strimzi_io_cluster: one}
            exp_annotations:
              summary: The balancer cannot make moves that are needed. Run `cairn rebalance --status`.

  - name: CairnBalancerPaused
    interval: 1m
    input_series:
      - series: cairn_balancer_paused{job="kafka", instance="a", strimzi_io_cluster="one"}
        values: 1+0x65
      - series: cairn_balancer_paused{job="kafka", instance="b", strimzi_io_cluster="two"}
        values: 1+0x30 0+0x34
    alert_rule_test:
      - {alertname: CairnBalancerPaused, eval_time: 59m, exp_alerts: []}
      - alertname: CairnBalancerPaused
        eval_time: 60m
        exp_alerts:
          - exp_labels: {severity: warning, strimzi_io_cluster: one}
            exp_annotations:
              summary: The balancer is paused, and replaces no lost replicas. Run `cairn rebalance --resume`, or set balancer.enable=false.
