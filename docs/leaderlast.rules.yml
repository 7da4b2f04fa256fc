# Prometheus alerting rules for the metrics of package upgrade/metrics.
#
# The rules assume one scrape job per cluster. If you have your own instance-down alert, append this expression
# to silence it for three minutes after each step of a member's upgrade:
#
#   unless on (job) time() - max by (job) (last_over_time(leaderlast_turn_state_timestamp_seconds[3m])) < 180
groups:
- name: leaderlast
  rules:
  - alert: UpgradeFleetUnavailable # a member that does not export leaderlast_serving counts as serving
    expr: |
      count by (job) (leaderlast_program_info) - sum by (job) (1 - leaderlast_serving)
        < max by (job) (leaderlast_min_available_members)
      or 0 * max by (job) (last_over_time(leaderlast_min_available_members[1h])) unless on (job) leaderlast_program_info
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.job }}: too few members are serving ({{ $value }}). Next: upgrade status"
  - alert: UpgradeMemberDown
    expr: up == 0 and on (job) last_over_time(leaderlast_program_info[1d])
    for: 3m # longer than a normal restart
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.instance }} is down. Next: upgrade status"
  - alert: UpgradeHangs # reported by the other members, because a hung member exports no metrics
    expr: max by (job, member) (leaderlast_turn_put_back_timestamp_seconds) - time()
    for: 1m
    labels: {severity: warning}
    annotations:
      summary: >-
        {{ $labels.member }} is not healthy after its restart, and
        {{ if gt $value 0.0 }}rolls back in {{ $value | humanizeDuration }}{{ else }}its rollback is overdue{{ end }}.
        Next: upgrade status
  - alert: UpgradeFailed # the member still runs a working binary
    expr: |
      max by (job, from, to, reason) (
        leaderlast_run_info{reason=~"PutBack|PrerequisiteFailed|PrepareFailed|NoSpace|DrainFailed"}
      ) and on (job) max by (job) (leaderlast_run_status{status="failed"}) == 1
    labels: {severity: warning}
    annotations:
      summary: >-
        {{ $labels.job }}: the run from {{ $labels.from }} to {{ $labels.to }} failed: {{ $labels.reason }}.
        Next: upgrade status
  - alert: UpgradeFailed # a member may be out of service
    expr: |
      max by (job, from, to, reason) (
        leaderlast_run_info{reason!~"|Cancelled|PutBack|PrerequisiteFailed|PrepareFailed|NoSpace|DrainFailed"}
      ) and on (job) max by (job) (leaderlast_run_status{status="failed"}) == 1
    labels: {severity: critical}
    annotations:
      summary: >-
        {{ $labels.job }}: the run from {{ $labels.from }} to {{ $labels.to }} failed: {{ $labels.reason }}.
        Next: upgrade status
  - alert: UpgradeProgramPutBack
    expr: delta(leaderlast_rejected_programs[1h]) > 0
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} rolled back to its previous binary"
  - alert: UpgradeRolledBack # until another release is staged, or an operator runs unstage or commit
    expr: max by (job, version) (leaderlast_rolled_back_info)
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.job }}: {{ $labels.version }} was rolled back automatically. Next: upgrade history"
  - alert: UpgradePutBackNear
    expr: leaderlast_trial_deadline_timestamp_seconds - time() < 300
    for: 1m # a healthy new binary is accepted within this time
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} rolls back in {{ $value | humanizeDuration }} unless its new binary is healthy"
  - alert: UpgradeWaits # excludes pauses, and the waits that are a normal part of a run
    expr: |
      time() - max by (job, reason) (
        leaderlast_run_waiting_timestamp_seconds{reason!~"Paused|Drained|LeaderGoesLast|LeaderOnTrial|OtherInFlight|OtherZone|Soaking|Staggering|Stopping"}
      ) > 900
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.job }}: the run has been blocked for {{ $value | humanizeDuration }}: {{ $labels.reason }}"
  - alert: UpgradePausedLong
    expr: time() - max by (job) (leaderlast_run_waiting_timestamp_seconds{reason="Paused"}) > 4 * 3600
    labels: {severity: info}
    annotations:
      summary: "{{ $labels.job }}: the run has been paused for {{ $value | humanizeDuration }}"
  - alert: UpgradeStagedAndForgotten
    expr: max by (job) (leaderlast_run_status{status="staged"}) == 1
    for: 24h
    labels: {severity: info}
    annotations:
      summary: "{{ $labels.job }}: a release has been staged for 24 hours, but the upgrade has not started"
  - alert: UpgradeMixedVersions
    expr: |
      count by (job) (count by (job, version) (leaderlast_program_info)) > 1
        unless on (job) max by (job) (leaderlast_run_status{status="working"}) == 1
    for: 30m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.job }}: {{ $value }} different versions are running, and no upgrade is in progress"
  - alert: UpgradeVersionDrift
    expr: leaderlast_version_drift_info
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: >-
        {{ $labels.instance }} runs {{ $labels.version }} instead of the expected version {{ $labels.expected }}
  - alert: UpgradeNotCommitted
    expr: |
      time() - max by (job) (leaderlast_run_end_timestamp_seconds) > 14 * 86400
        and on (job) count by (job) (leaderlast_previous_program_info)
    labels: {severity: info}
    annotations:
      summary: "{{ $labels.job }}: the upgrade is still uncommitted after two weeks. Next: upgrade commit"
  - alert: UpgradeRecordUnreachable
    expr: time() - leaderlast_record_unreachable_timestamp_seconds > 120
    labels: {severity: warning}
    annotations:
      summary: >-
        {{ $labels.instance }} has been unable to read the shared upgrade state for {{ $value | humanizeDuration }}
  - alert: UpgradeCertificateRunsOut # less than two weeks, and less than a fifth of the lifetime, are left
    expr: | # library 0.7.0 exports no due time
      leaderlast_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        unless leaderlast_certificate_renewal_due_timestamp_seconds > time()
    labels: {severity: warning}
    annotations:
      summary: >-
        {{ $labels.instance }}: a certificate is overdue for renewal, and the first expires in
        {{ $value | humanizeDuration }}
  - alert: UpgradeBakeFailed
    expr: leaderlast_bake_alarm == 1
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.instance }}: {{ $labels.version }} failed during its bake time. Next: upgrade status"
  - alert: UpgradeCanaryAlarm # a failed canary rolls back, and triggers UpgradeFailed instead
    expr: max by (job, version) (leaderlast_canary_alarm) == 1
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.job }}: {{ $labels.version }} performs worse than the previous version. Next: upgrade status"
  - alert: UpgradeReplicaDamaged
    expr: leaderlast_alarm_info{source="damage"}
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.instance }} has a damaged replica. Next: upgrade status"
  - alert: UpgradeReleaseHeldBack
    expr: max by (job) (leaderlast_feed_info{reason="TriedBefore"})
    for: 1h
    labels: {severity: warning}
    annotations:
      summary: >-
        {{ $labels.job }}: a release is held back, because it failed, was rolled back or was cancelled.
        Next: upgrade available
  - alert: UpgradeWithdrawnReleaseRuns
    expr: max by (job) (leaderlast_feed_withdrawn) == 1
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.job }} is running a withdrawn release. Next: upgrade available"
  - alert: UpgradeFeedFails
    expr: time() - min by (job, reason) (leaderlast_feed_problem_timestamp_seconds) > 6 * 3600
    labels: {severity: warning}
    annotations:
      summary: >-
        {{ $labels.job }}: the release feed has been unusable for {{ $value | humanizeDuration }}: {{ $labels.reason }}
  - alert: UpgradeAvailable
    expr: max by (job) (leaderlast_feed_available_info)
    for: 7d
    labels: {severity: info}
    annotations:
      summary: "{{ $labels.job }}: a newer release has been available for a week. Next: upgrade available"
