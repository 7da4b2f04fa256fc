# Alerts on upgrades, for the metrics of package upgrade/metrics.
#
# They take one job for each cluster. If you have an alert of your own on instances that are down,
# this addition keeps it quiet for three minutes after each step of a member's turn:
#
#   unless on (job) time() - max by (job) (last_over_time(leaderlast_turn_state_timestamp_seconds[3m])) < 180
groups:
- name: leaderlast
  rules:
  - alert: UpgradeFleetUnavailable # a member that does not export leaderlast_serving counts as serving
    expr: |
      count by (job) (leaderlast_program_info) - sum by (job) (1 - leaderlast_serving)
        < max by (job) (leaderlast_min_available_members)
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.job }}: too few members are serving: {{ $value }}. Next: upgrade status"
  - alert: UpgradeMemberDown
    expr: up == 0 and on (job) last_over_time(leaderlast_program_info[1d])
    for: 3m # a restart is over by then
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.instance }} is down. Next: upgrade status"
  - alert: UpgradeHangs # as the other members see it: one that hangs exports nothing
    expr: max by (job, member) (leaderlast_turn_put_back_timestamp_seconds) - time()
    for: 1m
    labels: {severity: warning}
    annotations:
      summary: >-
        {{ $labels.member }} is not healthy after its restart, and
        {{ if gt $value 0.0 }}is put back in {{ $value | humanizeDuration }}{{ else }}should have been put back{{ end }}.
        Next: upgrade status
  - alert: UpgradeFailed # the member goes on with the program that it had
    expr: |
      max by (job, from, to, reason) (
        leaderlast_run_info{reason=~"PutBack|PrerequisiteFailed|PrepareFailed|NoSpace|DrainFailed"}
      ) and on (job) max by (job) (leaderlast_run_status{status="failed"}) == 1
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.job }}: {{ $labels.from }} to {{ $labels.to }} failed: {{ $labels.reason }}. Next: upgrade status"
  - alert: UpgradeFailed
    expr: |
      max by (job, from, to, reason) (
        leaderlast_run_info{reason!~"|Cancelled|PutBack|PrerequisiteFailed|PrepareFailed|NoSpace|DrainFailed"}
      ) and on (job) max by (job) (leaderlast_run_status{status="failed"}) == 1
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.job }}: {{ $labels.from }} to {{ $labels.to }} failed: {{ $labels.reason }}. Next: upgrade status"
  - alert: UpgradeProgramPutBack
    expr: delta(leaderlast_rejected_programs[1h]) > 0
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} has put the program from before back"
  - alert: UpgradePutBackNear
    expr: leaderlast_trial_deadline_timestamp_seconds - time() < 300
    for: 1m # a new version that starts well is confirmed by then
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} goes back to the old version in {{ $value | humanizeDuration }}"
  - alert: UpgradeWaits
    expr: |
      time() - max by (job, reason) (
        leaderlast_run_waiting_timestamp_seconds{reason!~"Paused|LeaderGoesLast|OtherInFlight|OtherZone|Soaking"}
      ) > 900
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.job }}: nothing moves for {{ $value | humanizeDuration }}: {{ $labels.reason }}"
  - alert: UpgradePausedLong
    expr: time() - max by (job) (leaderlast_run_waiting_timestamp_seconds{reason="Paused"}) > 4 * 3600
    labels: {severity: info}
    annotations:
      summary: "{{ $labels.job }}: paused for {{ $value | humanizeDuration }}"
  - alert: UpgradeStagedAndForgotten
    expr: max by (job) (leaderlast_run_status{status="staged"}) == 1
    for: 24h
    labels: {severity: info}
    annotations:
      summary: "{{ $labels.job }}: a release is staged for a day, and not started"
  - alert: UpgradeMixedVersions
    expr: |
      count by (job) (count by (job, version) (leaderlast_program_info)) > 1
        unless on (job) max by (job) (leaderlast_run_status{status="working"}) == 1
    for: 30m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.job }}: {{ $value }} versions run, and no upgrade works on it"
  - alert: UpgradeVersionDrift
    expr: leaderlast_version_drift_info
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} runs {{ $labels.version }}, and the last run left {{ $labels.expected }}"
  - alert: UpgradeNotCommitted
    expr: |
      time() - max by (job) (leaderlast_run_end_timestamp_seconds) > 14 * 86400
        and on (job) count by (job) (leaderlast_previous_program_info)
    labels: {severity: info}
    annotations:
      summary: "{{ $labels.job }}: two weeks after the upgrade the old program is still kept. Next: upgrade commit"
  - alert: UpgradeRecordUnreachable
    expr: time() - leaderlast_record_unreachable_timestamp_seconds > 120
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} cannot read the record for {{ $value | humanizeDuration }}"
  - alert: UpgradeCertificateRunsOut
    expr: leaderlast_certificate_expiry_timestamp_seconds - time() < 14 * 86400
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }}: after a restart it may not come back in {{ $value | humanizeDuration }}"
  - alert: UpgradeBakeFailed
    expr: leaderlast_bake_alarm == 1
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.instance }}: {{ $labels.version }} has failed its bake time. Next: upgrade status"
  - alert: UpgradeWithdrawnReleaseRuns
    expr: max by (job) (leaderlast_feed_withdrawn) == 1
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.job }} runs a release that was withdrawn. Next: upgrade available"
  - alert: UpgradeFeedFails
    expr: time() - min by (job, reason) (leaderlast_feed_problem_timestamp_seconds) > 6 * 3600
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.job }}: the feed cannot be used for {{ $value | humanizeDuration }}: {{ $labels.reason }}"
  - alert: UpgradeAvailable
    expr: max by (job) (leaderlast_feed_available_info)
    for: 7d
    labels: {severity: info}
    annotations:
      summary: "{{ $labels.job }}: a newer release is available for a week. Next: upgrade available"
