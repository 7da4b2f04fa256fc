rule_files: [../../../docs/leaderlast.rules.yml]
evaluation_interval: 1m
tests:
- name: one alert for the alarm of a run, until it clears
  interval: 1m
  input_series:
  - {series: 'leaderlast_canary_alarm{job="kvd",instance="m1",version="1.1"}', values: '0 1 1 0'}
  - {series: 'leaderlast_canary_alarm{job="kvd",instance="m2",version="1.1"}', values: '0 1 1 0'}
  alert_rule_test:
  - {eval_time: 0m, alertname: UpgradeCanaryAlarm, exp_alerts: []}
  - eval_time: 1m
    alertname: UpgradeCanaryAlarm
    exp_alerts:
    - exp_labels: {job: kvd, version: "1.1", severity: critical}
      exp_annotations: {summary: "kvd: 1.1 performs worse than the previous version. Next: upgrade status"}
  - {eval_time: 3m, alertname: UpgradeCanaryAlarm, exp_alerts: []}
- name: one alert for a late rollback, until it is cleared
  interval: 1m
  input_series:
  - {series: 'leaderlast_rolled_back_info{job="kvd",instance="m1",version="1.1"}', values: '1x70 stale'}
  - {series: 'leaderlast_rolled_back_info{job="kvd",instance="m2",version="1.1"}', values: '1x70 stale'}
  alert_rule_test:
  - eval_time: 70m
    alertname: UpgradeRolledBack
    exp_alerts:
    - exp_labels: {job: kvd, version: "1.1", severity: warning}
      exp_annotations: {summary: "kvd: 1.1 was rolled back automatically. Next: upgrade history"}
  - {eval_time: 72m, alertname: UpgradeRolledBack, exp_alerts: []}
- name: a release that is held back, and one that only waits
  interval: 1m
  input_series:
  - {series: 'leaderlast_feed_info{job="kvd",instance="m1",mode="install",reason="TriedBefore"}', values: '1x70'}
  - {series: 'leaderlast_feed_info{job="shop",instance="m1",mode="install",reason="TooYoung"}', values: '1x70'}
  alert_rule_test:
  - {eval_time: 59m, alertname: UpgradeReleaseHeldBack, exp_alerts: []}
  - eval_time: 61m
    alertname: UpgradeReleaseHeldBack
    exp_alerts:
    - exp_labels: {job: kvd, severity: warning}
      exp_annotations:
        summary: >-
          kvd: a release is held back, because it failed, was rolled back or was cancelled. Next: upgrade available
- name: a damaged replica, until it is repaired
  interval: 1m
  input_series:
  - {series: 'leaderlast_alarm_info{job="kvd",instance="m1",source="damage",version="1.1"}', values: '1 1 stale'}
  - {series: 'leaderlast_alarm_info{job="kvd",instance="m2",source="bake",version="1.1"}', values: '1 1 1 1'}
  alert_rule_test:
  - eval_time: 1m
    alertname: UpgradeReplicaDamaged
    exp_alerts:
    - exp_labels: {job: kvd, instance: m1, source: damage, version: "1.1", severity: critical}
      exp_annotations: {summary: "m1 has a damaged replica. Next: upgrade status"}
  - {eval_time: 3m, alertname: UpgradeReplicaDamaged, exp_alerts: []}
