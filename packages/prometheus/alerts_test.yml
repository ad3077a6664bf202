# Tests of alerts.yml. Each has series that fire an alert, and similar ones that must not.
rule_files: [alerts.yml]
evaluation_interval: 1m

tests:
  - name: a warning fires for its node, unless it passes quickly
    interval: 1m
    input_series:
      - {series: 'hiqlite_warning{job="hiqlite", instance="a", kind="slow_disk"}', values: 1x10}
      - {series: 'hiqlite_warning{job="hiqlite", instance="b", kind="slow_disk"}', values: 0x6 1x3}
      - {series: 'hiqlite_warning{job="hiqlite", instance="a", kind="slow_link"}', values: 0x10}
      - {series: 'hiqlite_warning{job="hiqlite", instance="b", kind="slow_link"}', values: 1x10}
      - {series: 'hiqlite_warning{job="hiqlite", instance="b", kind="certificate_expires"}', values: 0x10}
      - {series: 'hiqlite_warning{job="hiqlite", instance="c", kind="certificate_expires"}', values: 1x10}
      - {series: 'hiqlite_warning{job="hiqlite", instance="c", kind="backup_fails"}', values: 0x10}
      - {series: 'hiqlite_warning{job="hiqlite", instance="d", kind="backup_fails"}', values: 1x10}
    alert_rule_test:
      - eval_time: 10m
        alertname: HiqliteSlowDisk
        exp_alerts:
          - exp_labels: {job: hiqlite, instance: a, kind: slow_disk, severity: warning}
            exp_annotations:
              summary: The disk of a is slow
              description: See hiqlite_log_sync_seconds. Stop other load on that disk, or move data_dir to a faster one.
    promql_expr_test:
      - expr: &by_instance count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="HiqliteSlowDisk", instance="a"}', value: 1}
          - {labels: '{alertname="HiqliteSlowLink", instance="b"}', value: 1}
          - {labels: '{alertname="HiqliteCertificateExpires", instance="c"}', value: 1}
          - {labels: '{alertname="HiqliteBackupFails", instance="d"}', value: 1}

  - name: blocked writers fire at once, and end with the transaction
    interval: 1m
    input_series:
      - {series: 'hiqlite_warning{job="hiqlite", instance="a", kind="blocked_writers"}', values: 0 0 1}
      - {series: 'hiqlite_warning{job="hiqlite", instance="b", kind="blocked_writers"}', values: 1 1 0}
    promql_expr_test:
      - expr: *by_instance
        eval_time: 2m
        exp_samples:
          - {labels: '{alertname="HiqliteBlockedWriters", instance="a"}', value: 1}

  - name: no backup fires once for a cluster
    interval: 1m
    input_series:
      - {series: 'hiqlite_warning{job="none", instance="a", kind="no_backup"}', values: 1x70}
      - {series: 'hiqlite_warning{job="none", instance="b", kind="no_backup"}', values: 1x70}
      - {series: 'hiqlite_warning{job="one", instance="c", kind="no_backup"}', values: 1x70}
      - {series: 'hiqlite_warning{job="one", instance="d", kind="no_backup"}', values: 0x70}
    promql_expr_test:
      - expr: &by_job count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 70m
        exp_samples:
          - {labels: '{alertname="HiqliteNoBackup", job="none"}', value: 1}

  - name: what every node sees fires once for a cluster, and not for a moment
    interval: 1m
    input_series:
      - {series: 'hiqlite_warning{job="late", instance="a", kind="backup_behind"}', values: 1x20}
      - {series: 'hiqlite_warning{job="late", instance="b", kind="backup_behind"}', values: 1x20}
      - {series: 'hiqlite_warning{job="cut", instance="c", kind="missing_link"}', values: 1x20}
      - {series: 'hiqlite_warning{job="pair", instance="d", kind="one_copy"}', values: 1x20}
      - {series: 'hiqlite_warning{job="joins", instance="e", kind="one_copy"}', values: 0x18 1 1}
      - {series: 'hiqlite_warning{job="own", instance="f", kind="settings_differ"}', values: 1x20}
      - {series: 'hiqlite_warning{job="blank", instance="g", kind="less_protection"}', values: 1x20}
    promql_expr_test:
      - expr: *by_job
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="HiqliteBackupBehind", job="late"}', value: 1}
          - {labels: '{alertname="HiqliteMissingLink", job="cut"}', value: 1}
          - {labels: '{alertname="HiqliteOneCopy", job="pair"}', value: 1}
          - {labels: '{alertname="HiqliteSettingsDiffer", job="own"}', value: 1}
          - {labels: '{alertname="HiqliteLessProtection", job="blank"}', value: 1}

  - name: faults of one node
    interval: 1m
    input_series:
      - {series: 'up{job="hiqlite", instance="a"}', values: 0x20}
      - {series: 'up{job="hiqlite", instance="b"}', values: 1x20}
      - {series: 'up{job="other", instance="c"}', values: 0x20}
      - {series: 'hiqlite_healthy{instance="a"}', values: 0x20}
      - {series: 'hiqlite_healthy{instance="b"}', values: 1x19 0}  # an election
      - {series: 'hiqlite_database_ok{instance="a", db="app.db"}', values: 0x20}
      - {series: 'hiqlite_database_ok{instance="b", db="app.db"}', values: 1x20}
      - {series: 'hiqlite_member_lag_entries{instance="a", id="2"}', values: 0+500x20}
      - {series: 'hiqlite_member_lag_entries{instance="a", id="3"}', values: 20x20}
      - {series: 'hiqlite_apply_lag_entries{instance="a"}', values: 0+500x20}
      - {series: 'hiqlite_apply_lag_entries{instance="b"}', values: 20x20}
      - {series: 'hiqlite_read_lease{instance="a", state="slow"}', values: 1x20}
      - {series: 'hiqlite_read_lease{instance="b", state="idle"}', values: 1x20}
    promql_expr_test:
      - expr: *by_instance
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="HiqliteDown", instance="a"}', value: 1}
          - {labels: '{alertname="HiqliteNotHealthy", instance="a"}', value: 1}
          - {labels: '{alertname="HiqliteDatabaseStopped", instance="a"}', value: 1}
          - {labels: '{alertname="HiqliteReplicationLags", instance="a"}', value: 1}
          - {labels: '{alertname="HiqliteApplyLags", instance="a"}', value: 1}
          - {labels: '{alertname="HiqliteReadLeaseSlow", instance="a"}', value: 1}

  - name: faults of a cluster
    interval: 1m
    input_series:
      - {series: 'hiqlite_losses_survived{job="bad"}', values: 0x20}
      - {series: 'hiqlite_voters{job="bad"}', values: 3x20}
      - {series: 'hiqlite_losses_survived{job="good"}', values: 1x20}
      - {series: 'hiqlite_voters{job="good"}', values: 3x20}
      - {series: 'hiqlite_losses_survived{job="alone"}', values: 0x20}
      - {series: 'hiqlite_voters{job="alone"}', values: 1x20}
      - {series: 'hiqlite_raft_term_changes_total{job="bad"}', values: 0+1x20}
      - {series: 'hiqlite_raft_term_changes_total{job="good"}', values: 7x10 8 9 10x7}  # a rolling restart
      - {series: 'hiqlite_commands_failed_total{job="bad"}', values: 0x10 1x9}
      - {series: 'hiqlite_commands_failed_total{job="good"}', values: 4x20}
    promql_expr_test:
      - expr: *by_job
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="HiqliteNoFailureTolerance", job="bad"}', value: 1}
          - {labels: '{alertname="HiqliteFrequentElections", job="bad"}', value: 1}
          - {labels: '{alertname="HiqliteCommandsFail", job="bad"}', value: 1}

  - name: what a restore reaches
    interval: 1m
    input_series:
      - {series: 'hiqlite_backup_log_lag_seconds{job="log"}', values: 0+60x70}
      - {series: 'hiqlite_backup_log_lag_seconds{job="gap"}', values: 1x70}
      - {series: 'hiqlite_backup_restorable_lag_seconds{job="gap", target="s3"}', values: 0+60x70}
      - {series: 'hiqlite_backup_log_lag_seconds{job="good"}', values: 1x70}
      - {series: 'hiqlite_backup_restorable_lag_seconds{job="good", target="s3"}', values: 1x70}
      - {series: 'hiqlite_backup_restorable_lag_seconds{job="nightly", target="s3"}', values: 0+60x70}
      - {series: 'hiqlite_backup_restorable_timestamp_seconds{job="empty", instance="a", target="s3"}', values: 0x70}
      - {series: 'hiqlite_backup_restorable_timestamp_seconds{job="good", instance="b", target="folder"}', values: 0x70}
      - {series: 'hiqlite_backup_restorable_timestamp_seconds{job="good", instance="c", target="folder"}', values: 1+60x70}
    promql_expr_test:
      - expr: *by_job
        eval_time: 70m
        exp_samples:
          - {labels: '{alertname="HiqliteContinuousBackupLags", job="log"}', value: 1}
          - {labels: '{alertname="HiqliteContinuousBackupLags", job="gap"}', value: 1}
          - {labels: '{alertname="HiqliteNothingRestorable", job="empty"}', value: 1}
