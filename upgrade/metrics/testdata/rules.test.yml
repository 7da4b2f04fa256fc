# For promtool test rules, which TestRules runs. Across the files in this directory,
# every alert is tested both firing and silent.
rule_files: [../../../docs/leaderlast.rules.yml]
evaluation_interval: 1m
tests:
- name: a failed run of three members is one alert, and names the reason
  interval: 1m
  input_series:
  - {series: 'leaderlast_run_status{job="kvd",instance="m1",status="failed"}', values: '0x9 1x20'}
  - {series: 'leaderlast_run_status{job="kvd",instance="m2",status="failed"}', values: '0x9 1x20'}
  - {series: 'leaderlast_run_info{job="kvd",instance="m1",kind="upgrade",from="1.0",to="1.1",reason="PutBack"}', values: '_x9 1x20'}
  - {series: 'leaderlast_run_info{job="kvd",instance="m2",kind="upgrade",from="1.0",to="1.1",reason="PutBack"}', values: '_x9 1x20'}
  - {series: 'leaderlast_rejected_programs{job="kvd",instance="m2"}', values: '0x6 _x3 1x20'}
  alert_rule_test:
  - {eval_time: 8m, alertname: UpgradeFailed, exp_alerts: []}
  - eval_time: 15m
    alertname: UpgradeFailed
    exp_alerts:
    - exp_labels: {job: kvd, from: "1.0", to: "1.1", reason: PutBack, severity: warning}
      exp_annotations: {summary: "kvd: the run from 1.0 to 1.1 failed: PutBack. Next: upgrade status"}
  - {eval_time: 6m, alertname: UpgradeProgramPutBack, exp_alerts: []}
  - eval_time: 15m
    alertname: UpgradeProgramPutBack
    exp_alerts:
    - exp_labels: {job: kvd, instance: m2, severity: warning}
      exp_annotations: {summary: "m2 rolled back to its previous binary"}
- name: a failure that may leave a member out of service is critical, whatever a member says that lags behind
  interval: 1m
  input_series:
  - {series: 'leaderlast_run_status{job="kvd",instance="m1",status="failed"}', values: '1x5'}
  - {series: 'leaderlast_run_info{job="kvd",instance="m1",kind="upgrade",from="1.0",to="1.1",reason="NoWayBack"}', values: '1x5'}
  - {series: 'leaderlast_run_info{job="kvd",instance="m2",kind="upgrade",from="1.0",to="1.1",reason=""}', values: '1x5'}
  alert_rule_test:
  - eval_time: 1m
    alertname: UpgradeFailed
    exp_alerts:
    - exp_labels: {job: kvd, from: "1.0", to: "1.1", reason: NoWayBack, severity: critical}
      exp_annotations: {summary: "kvd: the run from 1.0 to 1.1 failed: NoWayBack. Next: upgrade status"}
- name: a single server restarts, and later stays away; other jobs are not ours
  interval: 1m
  input_series:
  - {series: 'up{job="kvd",instance="m1"}', values: '1 0 0 1 1 0x30'}
  - {series: 'leaderlast_program_info{job="kvd",instance="m1",product="kvd",version="1.0"}', values: '1 stale _ 1 1 stale'}
  - {series: 'up{job="other",instance="x"}', values: '0x35'}
  alert_rule_test:
  - {eval_time: 2m, alertname: UpgradeMemberDown, exp_alerts: []}
  - eval_time: 30m
    alertname: UpgradeMemberDown
    exp_alerts:
    - exp_labels: {job: kvd, instance: m1, severity: critical}
      exp_annotations: {summary: "m1 is down. Next: upgrade status"}
- name: one member restarts well, and the next hangs past its time
  interval: 1m
  input_series:
  - {series: 'leaderlast_turn_put_back_timestamp_seconds{job="kvd",instance="m1",member="m2"}', values: '130 stale'}
  - {series: 'leaderlast_turn_put_back_timestamp_seconds{job="kvd",instance="m1",member="m3"}', values: '_ 190x9'}
  alert_rule_test:
  - {eval_time: 1m, alertname: UpgradeHangs, exp_alerts: []}
  - eval_time: 5m
    alertname: UpgradeHangs
    exp_alerts:
    - exp_labels: {job: kvd, member: m3, severity: warning}
      exp_annotations:
        summary: "m3 is not healthy after its restart, and its rollback is overdue. Next: upgrade status"
- name: what an operator has cancelled is no failure
  interval: 1m
  input_series:
  - {series: 'leaderlast_run_status{job="kvd",instance="m1",status="failed"}', values: '1x20'}
  - {series: 'leaderlast_run_info{job="kvd",instance="m1",kind="upgrade",from="1.0",to="1.1",reason="Cancelled"}', values: '1x20'}
  alert_rule_test:
  - {eval_time: 10m, alertname: UpgradeFailed, exp_alerts: []}
- name: two versions are as it should be while a run works, and not after it
  interval: 1m
  input_series:
  - {series: 'leaderlast_program_info{job="kvd",instance="m1",product="kvd",version="1.0"}', values: '1x200'}
  - {series: 'leaderlast_program_info{job="kvd",instance="m2",product="kvd",version="1.1"}', values: '1x200'}
  - {series: 'leaderlast_run_status{job="kvd",instance="m1",status="working"}', values: '1x60 0x140'}
  alert_rule_test:
  - {eval_time: 59m, alertname: UpgradeMixedVersions, exp_alerts: []}
  - {eval_time: 80m, alertname: UpgradeMixedVersions, exp_alerts: []}
  - eval_time: 95m
    alertname: UpgradeMixedVersions
    exp_alerts:
    - exp_labels: {job: kvd, severity: warning}
      exp_annotations: {summary: "kvd: 2 different versions are running, and no upgrade is in progress"}
- name: deadlines and waits
  interval: 1m
  input_series:
  - {series: 'leaderlast_trial_deadline_timestamp_seconds{job="kvd",instance="m3"}', values: '1800x29'}
  - {series: 'leaderlast_run_waiting_timestamp_seconds{job="kvd",instance="m1",reason="QuorumAtRisk"}', values: '0x40'}
  - {series: 'leaderlast_run_waiting_timestamp_seconds{job="other",instance="m1",reason="Soaking"}', values: '0x40'}
  - {series: 'leaderlast_run_waiting_timestamp_seconds{job="third",instance="m1",reason="Paused"}', values: '0x300'}
  - {series: 'leaderlast_record_unreachable_timestamp_seconds{job="kvd",instance="m2"}', values: '0x10'}
  alert_rule_test:
  - {eval_time: 24m, alertname: UpgradePutBackNear, exp_alerts: []}
  - eval_time: 27m
    alertname: UpgradePutBackNear
    exp_alerts:
    - exp_labels: {job: kvd, instance: m3, severity: warning}
      exp_annotations: {summary: "m3 rolls back in 3m 0s unless its new binary is healthy"}
  - {eval_time: 15m, alertname: UpgradeWaits, exp_alerts: []}
  - eval_time: 16m
    alertname: UpgradeWaits
    exp_alerts:
    - exp_labels: {job: kvd, reason: QuorumAtRisk, severity: warning}
      exp_annotations: {summary: "kvd: the run has been blocked for 16m 0s: QuorumAtRisk"}
  - {eval_time: 240m, alertname: UpgradePausedLong, exp_alerts: []}
  - eval_time: 241m
    alertname: UpgradePausedLong
    exp_alerts:
    - exp_labels: {job: third, severity: info}
      exp_annotations: {summary: "third: the run has been paused for 4h 1m 0s"}
  - {eval_time: 2m, alertname: UpgradeRecordUnreachable, exp_alerts: []}
  - eval_time: 3m
    alertname: UpgradeRecordUnreachable
    exp_alerts:
    - exp_labels: {job: kvd, instance: m2, severity: warning}
      exp_annotations: {summary: "m2 has been unable to read the shared upgrade state for 3m 0s"}
- name: a server that runs another version than the last run left is named
  interval: 1m
  input_series:
  - {series: 'leaderlast_version_drift_info{job="kvd",instance="m3",version="1.0",expected="1.1"}', values: '1x20'}
  alert_rule_test:
  - {eval_time: 2m, alertname: UpgradeVersionDrift, exp_alerts: []}
  - eval_time: 10m
    alertname: UpgradeVersionDrift
    exp_alerts:
    - exp_labels: {job: kvd, instance: m3, version: "1.0", expected: "1.1", severity: warning}
      exp_annotations: {summary: "m3 runs 1.0 instead of the expected version 1.1"}
