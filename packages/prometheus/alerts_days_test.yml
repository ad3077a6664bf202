# Tests of alerts.yml that span days. With an evaluation each minute they would take long.
rule_files: [alerts.yml]
evaluation_interval: 1d

tests:
  - name: old backups, also across a restart
    interval: 1d
    input_series:
      - {series: 'hiqlite_backup_last_success_timestamp_seconds{job="old"}', values: 1 0x8}
      - {series: 'hiqlite_backup_last_verified_timestamp_seconds{job="old"}', values: 1 0x8}
      - {series: 'hiqlite_backup_last_success_timestamp_seconds{job="restarted"}', values: 0+86400x8 0}
      - {series: 'hiqlite_backup_last_verified_timestamp_seconds{job="restarted"}', values: 0+86400x8 0}
      - {series: 'hiqlite_backup_last_verified_timestamp_seconds{job="never"}', values: 0x9}
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 9d
        exp_samples:
          - {labels: '{alertname="HiqliteBackupIsOld", job="old"}', value: 1}
          - {labels: '{alertname="HiqliteVerificationIsOld", job="old"}', value: 1}
