# A case for each alert: when it is quiet, and when it tells. promtool test rules hive.rules.test.yml
rule_files: [hive.rules.yml]
evaluation_interval: 30s
tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="hive",instance="n1"}', values: '1x1 0x10'}
    alert_rule_test:
      - {eval_time: 1m, alertname: HiveNodeDown}
      - eval_time: 4m
        alertname: HiveNodeDown
        exp_alerts:
          - exp_labels: {severity: critical, job: hive, instance: n1}
            exp_annotations:
              summary: "n1 is down"
              runbook: docs/operate/monitoring.md#hivenodedown
  - interval: 1m
    input_series:
      - {series: 'hive_storage_full{instance="n1"}', values: '0 0 1x10'}
    alert_rule_test:
      - {eval_time: 1m, alertname: HiveStorageFull}
      - eval_time: 3m
        alertname: HiveStorageFull
        exp_alerts:
          - exp_labels: {severity: critical, instance: n1}
            exp_annotations:
              summary: "n1 refuses new work because its database or disk is full"
              runbook: docs/operate/monitoring.md#hivestoragefull
  - interval: 1m
    input_series:
      - {series: 'hive_storage_used_bytes{instance="n1"}', values: '70x5 90x30'}
      - {series: 'hive_storage_limit_bytes{instance="n1"}', values: '100x40'}
    alert_rule_test:
      - {eval_time: 5m, alertname: HiveStorageFillsUp}
      - eval_time: 20m
        alertname: HiveStorageFillsUp
        exp_alerts:
          - exp_labels: {severity: warning, instance: n1}
            exp_annotations:
              summary: "n1 uses 90% of its storage"
              runbook: docs/operate/monitoring.md#hivestoragefillsup
  - interval: 1m
    input_series:
      - {series: 'hive_storage_disk_free_bytes{instance="n1"}', values: '1000x60 1000-5x90'}
    alert_rule_test:
      - {eval_time: 50m, alertname: HiveDiskFillsUp}
      - eval_time: 2h20m
        alertname: HiveDiskFillsUp
        exp_alerts:
          - exp_labels: {severity: warning, instance: n1}
            exp_annotations:
              summary: "the disk of n1 will be full in less than four hours"
              runbook: docs/operate/monitoring.md#hivediskfillsup
  - interval: 1m
    input_series:
      - {series: 'hive_ledger_batches_failed_total{instance="n1"}', values: '0x5 1x10'}
    alert_rule_test:
      - {eval_time: 4m, alertname: HiveWritesFail}
      - eval_time: 7m
        alertname: HiveWritesFail
        exp_alerts:
          - exp_labels: {severity: critical, instance: n1}
            exp_annotations:
              summary: "n1 cannot write to its disk"
              runbook: docs/operate/monitoring.md#hivewritesfail
  - interval: 1m
    input_series:
      - {series: 'hive_ledger_commit_seconds_bucket{instance="n1",le="0.25"}', values: '0x60'}
      - {series: 'hive_ledger_commit_seconds_bucket{instance="n1",le="0.5"}', values: '0+60x60'}
      - {series: 'hive_ledger_commit_seconds_bucket{instance="n1",le="+Inf"}', values: '0+60x60'}
    alert_rule_test:
      - {eval_time: 5m, alertname: HiveDiskSlow}
      - eval_time: 20m
        alertname: HiveDiskSlow
        exp_alerts:
          - exp_labels: {severity: warning, instance: n1}
            exp_annotations:
              summary: "the p99 commit latency of n1 is 497.5ms"
              runbook: docs/operate/monitoring.md#hivediskslow
  - interval: 1m
    input_series:
      - {series: 'hive_ledger_rules_broken_total{instance="n1"}', values: '0x5 1x10'}
    alert_rule_test:
      - {eval_time: 4m, alertname: HiveRuleBroken}
      - eval_time: 7m
        alertname: HiveRuleBroken
        exp_alerts:
          - exp_labels: {severity: warning, instance: n1}
            exp_annotations:
              summary: "n1 failed a command because of a bug in hive"
              runbook: docs/operate/monitoring.md#hiverulebroken
  - interval: 1m
    input_series:
      - {series: 'hive_ledger_timers_set_aside{instance="n1"}', values: '0 1 0 0 1x10'}
    alert_rule_test:
      - {eval_time: 7m, alertname: HiveTimerSetAside}
      - eval_time: 10m
        alertname: HiveTimerSetAside
        exp_alerts:
          - exp_labels: {severity: warning, instance: n1}
            exp_annotations:
              summary: "n1 has set timers aside because of a bug in hive"
              runbook: docs/operate/monitoring.md#hivetimersetaside
  - interval: 1m
    input_series:
      - {series: 'hive_clock_ahead_of_log_seconds{instance="n1"}', values: '0x5 -30x10'}
    alert_rule_test:
      - {eval_time: 4m, alertname: HiveClockWrong}
      - eval_time: 9m
        alertname: HiveClockWrong
        exp_alerts:
          - exp_labels: {severity: warning, instance: n1}
            exp_annotations:
              summary: "the clock of n1 is 30s off"
              runbook: docs/operate/monitoring.md#hiveclockwrong
  - interval: 1m
    input_series:
      - {series: 'hive_replication_leader_id{instance="n1"}', values: '2 2 0x9'}
      - {series: 'hive_replication_leader_id{instance="n2"}', values: '2 2 2 0x9'}
    alert_rule_test:
      - {eval_time: 2m, alertname: HiveNoLeader}
      - eval_time: 5m
        alertname: HiveNoLeader
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: "the cluster has no leader and cannot accept writes"
              runbook: docs/operate/monitoring.md#hivenoleader
  - interval: 1m
    input_series:
      - {series: 'hive_replication_leader_changes_total{instance="n1"}', values: '1x15 1+1x15'}
    alert_rule_test:
      - {eval_time: 10m, alertname: HiveLeaderChangesOften}
      - eval_time: 25m
        alertname: HiveLeaderChangesOften
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "the cluster has changed its leader 9 times in 15 minutes"
              runbook: docs/operate/monitoring.md#hiveleaderchangesoften
  - interval: 1m
    input_series:
      - {series: 'hive_replication_excluded{instance="n3"}', values: '0x5 1x10'}
    alert_rule_test:
      - {eval_time: 4m, alertname: HiveMemberOut}
      - eval_time: 9m
        alertname: HiveMemberOut
        exp_alerts:
          - exp_labels: {severity: critical, instance: n3}
            exp_annotations:
              summary: "n3 is excluded from its cluster"
              runbook: docs/operate/monitoring.md#hivememberout
  - interval: 1m
    input_series:
      - {series: 'hive_replication_states_differ{instance="n1"}', values: '0x5 1x10'}
      - {series: 'hive_replication_states_differ{instance="n2"}', values: '0x15'}
    alert_rule_test:
      - {eval_time: 4m, alertname: HiveStatesDiffer}
      - eval_time: 9m
        alertname: HiveStatesDiffer
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: "members of the cluster have different data"
              runbook: docs/operate/monitoring.md#hivestatesdiffer
  - interval: 1m
    input_series:
      - {series: 'hive_replication_peer_linked{instance="n1",peer="3"}', values: '1x5 0x15'}
    alert_rule_test:
      - {eval_time: 9m, alertname: HiveMemberNotLinked}
      - eval_time: 13m
        alertname: HiveMemberNotLinked
        exp_alerts:
          - exp_labels: {severity: warning, instance: n1, peer: "3"}
            exp_annotations:
              summary: "n1 cannot reach node 3"
              runbook: docs/operate/monitoring.md#hivemembernotlinked
  - interval: 1m
    input_series:
      - {series: 'hive_replication_peer_lag_entries{instance="n1",peer="3"}', values: '5x5 20000x20'}
    alert_rule_test:
      - {eval_time: 4m, alertname: HiveMemberBehind}
      - eval_time: 15m
        alertname: HiveMemberBehind
        exp_alerts:
          - exp_labels: {severity: warning, instance: n1, peer: "3"}
            exp_annotations:
              summary: "node 3 is 20k entries behind"
              runbook: docs/operate/monitoring.md#hivememberbehind
  - interval: 1m
    input_series:
      - {series: 'hive_tasks{state="queued",type="t",instance="n1"}', values: '5x30'}
      - {series: 'hive_workers{state="active",instance="n1"}', values: '2x10 0x20'}
    alert_rule_test:
      - {eval_time: 9m, alertname: HiveNoWorkers}
      - eval_time: 20m
        alertname: HiveNoWorkers
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: "tasks are queued, but no worker is active"
              runbook: docs/operate/monitoring.md#hivenoworkers
  - interval: 1m
    input_series:
      - {series: 'hive_tasks{state="queued",type="t",instance="n1"}', values: '5x60'}
      - {series: 'hive_tasks_held_up{type="t",instance="n1"}', values: '5x10 0x50'}
      - {series: 'hive_slots{state="free",instance="n1"}', values: '2x60'}
    alert_rule_test:
      - {eval_time: 10m, alertname: HiveTasksFitNoWorker}
      - eval_time: 30m
        alertname: HiveTasksFitNoWorker
        exp_alerts:
          - exp_labels: {severity: warning, type: t}
            exp_annotations:
              summary: "tasks of type t are queued although workers have free slots"
              runbook: docs/operate/monitoring.md#hivetasksfitnoworker
  - interval: 1m
    input_series:
      - {series: 'hive_workers_lost_total{instance="n1"}', values: '0x15 0+1x15'}
    alert_rule_test:
      - {eval_time: 10m, alertname: HiveWorkersLost}
      - eval_time: 25m
        alertname: HiveWorkersLost
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "9 workers were lost in 15 minutes"
              runbook: docs/operate/monitoring.md#hiveworkerslost
  - interval: 1m
    input_series:
      - {series: 'hive_tasks_failed_total{type="t",instance="n1"}', values: '0x15 0+10x15'}
      - {series: 'hive_tasks_completed_total{type="t",instance="n1"}', values: '0+20x30'}
    alert_rule_test:
      - {eval_time: 10m, alertname: HiveTasksFail}
      - eval_time: 30m
        alertname: HiveTasksFail
        exp_alerts:
          - exp_labels: {severity: warning, type: t}
            exp_annotations:
              summary: "140 tasks of type t have failed in 15 minutes"
              runbook: docs/operate/monitoring.md#hivetasksfail
  - interval: 1m
    input_series:
      - {series: 'hive_tasks_parked{instance="n1"}', values: '0x5 1x2 0x5 3x20'}
      - {series: 'hive_tasks_parked{instance="n2"}', values: '0x5 1x2 0x5 3x20'}
    alert_rule_test:
      - {eval_time: 8m, alertname: HiveTasksParked}
      - eval_time: 25m
        alertname: HiveTasksParked
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "workflows that a bug has parked: 3"
              runbook: docs/operate/monitoring.md#hivetasksparked
  - interval: 1m
    input_series:
      - {series: 'hive_schedule_next_timestamp_seconds{instance="n1"}', values: '600x30'}
    alert_rule_test:
      - {eval_time: 5m, alertname: HiveSchedulesLate}
      - eval_time: 15m
        alertname: HiveSchedulesLate
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: "schedules are 5m 0s late"
              runbook: docs/operate/monitoring.md#hivescheduleslate
  - interval: 1m
    input_series:
      - {series: 'hive_webhook_state{instance="n1",webhook="chat",state="active"}', values: '1x20 0x30'}
      - {series: 'hive_webhook_state{instance="n1",webhook="chat",state="failing"}', values: '0x20 1x30'}
    alert_rule_test:
      - {eval_time: 30m, alertname: HiveWebhookFails}
      - eval_time: 40m
        alertname: HiveWebhookFails
        exp_alerts:
          - exp_labels: {severity: warning, webhook: chat}
            exp_annotations:
              summary: "webhook chat is failing or paused"
              runbook: docs/operate/monitoring.md#hivewebhookfails
  - interval: 1m
    input_series:
      - {series: 'hive_webhook_events_given_up_total{instance="n1",webhook="chat"}', values: '5x10 105x10'}
    alert_rule_test:
      - {eval_time: 5m, alertname: HiveWebhookEventsGivenUp}
      - eval_time: 15m
        alertname: HiveWebhookEventsGivenUp
        exp_alerts:
          - exp_labels: {severity: warning, webhook: chat}
            exp_annotations:
              summary: "webhook chat has given up events"
              runbook: docs/operate/monitoring.md#hivewebhookeventsgivenup
  - interval: 1m
    input_series:
      - {series: 'hive_file_store_ok{instance="n1"}', values: '1x5 0x15'}
    alert_rule_test:
      - {eval_time: 8m, alertname: HiveFileStoreFails}
      - eval_time: 15m
        alertname: HiveFileStoreFails
        exp_alerts:
          - exp_labels: {severity: warning, instance: n1}
            exp_annotations:
              summary: "n1 has trouble with its file store"
              runbook: docs/operate/monitoring.md#hivefilestorefails
