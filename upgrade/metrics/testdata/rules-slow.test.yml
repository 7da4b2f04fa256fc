# What takes days and weeks, seen once an hour.
rule_files: [../../../docs/leaderlast.rules.yml]
evaluation_interval: 1h
tests:
- name: what is forgotten for days and weeks
  interval: 1h
  input_series:
  - {series: 'leaderlast_run_status{job="kvd",instance="m1",status="staged"}', values: '1x30'}
  - {series: 'leaderlast_run_end_timestamp_seconds{job="kvd",instance="m1"}', values: '0x360'}
  - {series: 'leaderlast_previous_program_info{job="kvd",instance="m1",version="1.0"}', values: '1x345'}
  - {series: 'leaderlast_certificate_expiry_timestamp_seconds{job="kvd",instance="m1"}', values: '1296000x30'}
  alert_rule_test:
  - {eval_time: 23h, alertname: UpgradeStagedAndForgotten, exp_alerts: []}
  - eval_time: 24h
    alertname: UpgradeStagedAndForgotten
    exp_alerts:
    - exp_labels: {job: kvd, severity: info}
      exp_annotations: {summary: "kvd: a release has been staged for 24 hours, but the upgrade has not started"}
  - {eval_time: 336h, alertname: UpgradeNotCommitted, exp_alerts: []}
  - eval_time: 337h
    alertname: UpgradeNotCommitted
    exp_alerts:
    - exp_labels: {job: kvd, severity: info}
      exp_annotations: {summary: "kvd: the upgrade is still uncommitted after two weeks. Next: upgrade commit"}
  - {eval_time: 350h, alertname: UpgradeNotCommitted, exp_alerts: []}
  - {eval_time: 23h, alertname: UpgradeCertificateRunsOut, exp_alerts: []}
  - eval_time: 25h
    alertname: UpgradeCertificateRunsOut
    exp_alerts:
    - exp_labels: {job: kvd, instance: m1, severity: warning}
      exp_annotations: {summary: "m1: a certificate is overdue for renewal, and the first expires in 13d 23h 0m 0s"}
- name: the feed and the bake time
  interval: 1h
  input_series:
  - {series: 'leaderlast_bake_alarm{job="kvd",instance="m1",version="1.1"}', values: '0 0 1'}
  - {series: 'leaderlast_feed_withdrawn{job="kvd",instance="m1"}', values: '0 0 1'}
  - {series: 'leaderlast_feed_problem_timestamp_seconds{job="kvd",instance="m1",reason="FeedExpired"}', values: '0x8'}
  - {series: 'leaderlast_feed_available_info{job="kvd",instance="m1",version="1.2"}', values: '1x170'}
  alert_rule_test:
  - {eval_time: 1h, alertname: UpgradeBakeFailed, exp_alerts: []}
  - eval_time: 2h
    alertname: UpgradeBakeFailed
    exp_alerts:
    - exp_labels: {job: kvd, instance: m1, version: "1.1", severity: critical}
      exp_annotations: {summary: "m1: 1.1 failed during its bake time. Next: upgrade status"}
  - {eval_time: 1h, alertname: UpgradeWithdrawnReleaseRuns, exp_alerts: []}
  - eval_time: 2h
    alertname: UpgradeWithdrawnReleaseRuns
    exp_alerts:
    - exp_labels: {job: kvd, severity: critical}
      exp_annotations: {summary: "kvd is running a withdrawn release. Next: upgrade available"}
  - {eval_time: 6h, alertname: UpgradeFeedFails, exp_alerts: []}
  - eval_time: 7h
    alertname: UpgradeFeedFails
    exp_alerts:
    - exp_labels: {job: kvd, reason: FeedExpired, severity: warning}
      exp_annotations: {summary: "kvd: the release feed has been unusable for 7h 0m 0s: FeedExpired"}
  - {eval_time: 167h, alertname: UpgradeAvailable, exp_alerts: []}
  - eval_time: 168h
    alertname: UpgradeAvailable
    exp_alerts:
    - exp_labels: {job: kvd, severity: info}
      exp_annotations: {summary: "kvd: a newer release has been available for a week. Next: upgrade available"}
- name: a certificate that lives for 25 hours, and one that is renewed after 16
  interval: 1h
  input_series:
  - {series: 'leaderlast_certificate_expiry_timestamp_seconds{job="kvd",instance="m1"}', values: '90000x24'}
  - {series: 'leaderlast_certificate_renewal_due_timestamp_seconds{job="kvd",instance="m1"}', values: '72000x24'}
  - {series: 'leaderlast_certificate_expiry_timestamp_seconds{job="kvd",instance="m2"}', values: '90000x15 147600x8'}
  - {series: 'leaderlast_certificate_renewal_due_timestamp_seconds{job="kvd",instance="m2"}', values: '72000x15 129600x8'}
  alert_rule_test:
  - {eval_time: 19h, alertname: UpgradeCertificateRunsOut, exp_alerts: []}
  - eval_time: 21h
    alertname: UpgradeCertificateRunsOut
    exp_alerts:
    - exp_labels: {job: kvd, instance: m1, severity: warning}
      exp_annotations: {summary: "m1: a certificate is overdue for renewal, and the first expires in 4h 0m 0s"}
