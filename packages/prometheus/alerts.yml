# Alerting rules for Prometheus (docs/operations/monitoring.md). They expect one job for each cluster, with a name that begins with "hiqlite".
# The tests are beside this file: promtool test rules *_test.yml
groups:
  # The node applies the limits, so these alerts agree with `hiqlite status`, which shows the values.
  - name: hiqlite-warnings
    rules:
      # No `for`: the node has waited already, and a time limit may end the transaction before a second scrape.
      - alert: HiqliteBlockedWriters
        expr: hiqlite_warning{kind="blocked_writers"} == 1
        labels: {severity: warning}
        annotations:
          summary: "A transaction on {{ $labels.instance }} blocks other writers"
          description: "hql_activity names its process, and hql_cancel(id) ends it."
      - alert: HiqliteSlowDisk
        expr: hiqlite_warning{kind="slow_disk"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} is slow"
          description: "See hiqlite_log_sync_seconds. Stop other load on that disk, or move data_dir to a faster one."
      - alert: HiqliteSlowLink
        expr: hiqlite_warning{kind="slow_link"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The network of {{ $labels.instance }} is slow"
          description: "See hiqlite_member_round_trip_seconds. Check the link and the processor load, or raise election_timeout_ms."
      - alert: HiqliteCertificateExpires
        expr: hiqlite_warning{kind="certificate_expires"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A certificate of {{ $labels.instance }} expires within 14 days, or has expired"
          description: "hiqlite status names the file. Replace it; the node reloads it."
      - alert: HiqliteNoBackup
        expr: min by (job) (hiqlite_warning{kind="no_backup"}) == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The cluster {{ $labels.job }} has no backup configured"
          description: "Set backup_cron or backup_continuous."
      - alert: HiqliteBackupFails
        expr: hiqlite_warning{kind="backup_fails"} == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has a backup alarm"
          description: "backup.error in its status says why. See docs/operations/troubleshooting.md#a-backup-fails."
      - alert: HiqliteBackupBehind
        expr: max by (job) (hiqlite_warning{kind="backup_behind"}) == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The backups of {{ $labels.job }} have stopped, or lag"
          description: "hiqlite status names the target. See docs/operations/troubleshooting.md#a-backup-fails."
      - alert: HiqliteMissingLink
        expr: max by (job) (hiqlite_warning{kind="missing_link"}) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Two nodes of {{ $labels.job }} do not reach each other"
          description: "hiqlite status names them. Open their Raft ports."
      - alert: HiqliteOneCopy
        expr: max by (job) (hiqlite_warning{kind="one_copy"}) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Only one node of {{ $labels.job }} has the latest writes"
          description: "Start the other node, or remove it."
      - alert: HiqliteSettingsDiffer
        expr: hiqlite_warning{kind="settings_differ"} == 1
        for: 15m
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.instance }} does not follow the settings of its cluster"
          description: "hiqlite status names the keys."
      - alert: HiqliteLessProtection
        expr: hiqlite_warning{kind="less_protection"} == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} lacks a protection that the other nodes have"
          description: "It serves no client, or stores no backup. hiqlite status names the key."

  - name: hiqlite-cluster
    rules:
      - alert: HiqliteDown
        expr: up{job=~"hiqlite.*"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.instance }}"
          description: "Start the node, or check the address and the credentials of the job."
      - alert: HiqliteNotHealthy
        expr: hiqlite_healthy == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is not healthy"
          description: "hiqlite status says why. See docs/operations/troubleshooting.md."
      - alert: HiqliteNoFailureTolerance
        expr: max by (job) (hiqlite_losses_survived and hiqlite_voters > 1) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The cluster {{ $labels.job }} survives no further failure"
          description: "Start or replace the missing node, or add a third voter. See docs/operations/membership.md."
      - alert: HiqliteDatabaseStopped
        expr: hiqlite_database_ok == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The database {{ $labels.db }} has stopped on {{ $labels.instance }}"
          description: "See docs/operations/disaster-recovery.md#corrupt-files."
      - alert: HiqliteReplicationLags
        expr: hiqlite_member_lag_entries > 1000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.id }} of {{ $labels.job }} lacks {{ $value }} log entries"
          description: "hiqlite status names a slow disk or link."
      - alert: HiqliteApplyLags
        expr: hiqlite_apply_lag_entries > 1000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has not applied {{ $value }} committed entries"
          description: "apply_blocked_by in hql_databases says what it waits for."
      - alert: HiqliteFrequentElections
        expr: max by (job) (increase(hiqlite_raft_term_changes_total[15m])) > 5
        labels: {severity: warning}
        annotations:
          summary: "The leader of {{ $labels.job }} changes often"
          description: "See docs/operations/troubleshooting.md#no-leader."
      - alert: HiqliteReadLeaseSlow
        expr: hiqlite_read_lease{state="slow"} == 1
        for: 15m
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.instance }} cannot renew its read lease in time"
          description: "Its current reads ask the leader. hiqlite status names a slow disk or link."
      - alert: HiqliteCommandsFail
        expr: max by (job) (increase(hiqlite_commands_failed_total[15m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "Cache, counter or message commands of {{ $labels.job }} failed at their commit"
          description: "hql_events says why."

  - name: hiqlite-backups
    rules:
      - alert: HiqliteContinuousBackupLags
        expr: max by (job) (hiqlite_backup_restorable_lag_seconds or hiqlite_backup_log_lag_seconds) > 60 and on (job) hiqlite_backup_log_lag_seconds
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The continuous backup of {{ $labels.job }} is {{ $value | humanizeDuration }} behind"
          description: "See docs/operations/troubleshooting.md#a-backup-fails."
      - alert: HiqliteNothingRestorable
        expr: max by (job, target) (hiqlite_backup_restorable_timestamp_seconds) == 0
        for: 1h
        labels: {severity: critical}
        annotations:
          summary: "No backup of {{ $labels.job }} can be restored from the target {{ $labels.target }}"
          description: "Run hiqlite backup. See docs/operations/troubleshooting.md#a-backup-fails."
      # These two metrics reset at a restart. Fit the limits to backup_cron and backup_verify_cron.
      - alert: HiqliteBackupIsOld
        expr: time() - (max by (job) (max_over_time(hiqlite_backup_last_success_timestamp_seconds[14d])) > 0) > 2 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The last full backup of {{ $labels.job }} is {{ $value | humanizeDuration }} old"
          description: "Check backup_cron. See docs/operations/troubleshooting.md#a-backup-fails."
      - alert: HiqliteVerificationIsOld
        expr: time() - (max by (job) (max_over_time(hiqlite_backup_last_verified_timestamp_seconds[14d])) > 0) > 8 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The last verified backup of {{ $labels.job }} is {{ $value | humanizeDuration }} old"
          description: "Check backup_verify_cron, or run hiqlite backup --verify."
