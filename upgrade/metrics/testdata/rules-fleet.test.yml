# UpgradeFleetUnavailable. Each member exports only its own value of leaderlast_serving.
rule_files: [../../../docs/leaderlast.rules.yml]
evaluation_interval: 1m
tests:
- name: fires after a minute in which no member serves, and resolves when one does
  interval: 1m
  input_series:
  - {series: 'leaderlast_program_info{job="kvd",instance="m1",product="kvd",version="1.1"}', values: '1x9'}
  - {series: 'leaderlast_min_available_members{job="kvd",instance="m1"}', values: '1x9'}
  - {series: 'leaderlast_serving{job="kvd",instance="m1",reason=""}', values: '1 stale _ _ 1x5'}
  - {series: 'leaderlast_serving{job="kvd",instance="m1",reason="ServerNotReady"}', values: '_ 0 0 0 stale'}
  - {series: 'leaderlast_program_info{job="kvd",instance="m2",product="kvd",version="1.1"}', values: '1x9'}
  - {series: 'leaderlast_min_available_members{job="kvd",instance="m2"}', values: '1x9'}
  - {series: 'leaderlast_serving{job="kvd",instance="m2",reason="Outdated"}', values: '0x9'}
  alert_rule_test:
  - {eval_time: 1m, alertname: UpgradeFleetUnavailable, exp_alerts: []}
  - eval_time: 2m
    alertname: UpgradeFleetUnavailable
    exp_alerts:
    - exp_labels: {job: kvd, severity: critical}
      exp_annotations: {summary: "kvd: too few members are serving (0). Next: upgrade status"}
  - {eval_time: 4m, alertname: UpgradeFleetUnavailable, exp_alerts: []}
- name: fires below MinAvailable, with one member unready and one down
  interval: 1m
  input_series:
  - {series: 'leaderlast_program_info{job="kvd",instance="m1",product="kvd",version="1.1"}', values: '1x9'}
  - {series: 'leaderlast_min_available_members{job="kvd",instance="m1"}', values: '2x9'}
  - {series: 'leaderlast_serving{job="kvd",instance="m1",reason=""}', values: '1x9'}
  - {series: 'leaderlast_program_info{job="kvd",instance="m2",product="kvd",version="1.1"}', values: '1x9'}
  - {series: 'leaderlast_min_available_members{job="kvd",instance="m2"}', values: '2x9'}
  - {series: 'leaderlast_serving{job="kvd",instance="m2",reason="ServerNotReady"}', values: '0x9'}
  - {series: 'leaderlast_program_info{job="kvd",instance="m3",product="kvd",version="1.1"}', values: '1x2 stale'}
  - {series: 'leaderlast_min_available_members{job="kvd",instance="m3"}', values: '2x2 stale'}
  - {series: 'leaderlast_serving{job="kvd",instance="m3",reason=""}', values: '1x2 stale'}
  alert_rule_test:
  - {eval_time: 2m, alertname: UpgradeFleetUnavailable, exp_alerts: []}
  - eval_time: 4m
    alertname: UpgradeFleetUnavailable
    exp_alerts:
    - exp_labels: {job: kvd, severity: critical}
      exp_annotations: {summary: "kvd: too few members are serving (1). Next: upgrade status"}
- name: fires when every process is gone
  interval: 1m
  input_series:
  - {series: 'leaderlast_program_info{job="kvd",instance="m1",product="kvd",version="1.1"}', values: '1 stale'}
  - {series: 'leaderlast_min_available_members{job="kvd",instance="m1"}', values: '1 stale'}
  alert_rule_test:
  - eval_time: 10m
    alertname: UpgradeFleetUnavailable
    exp_alerts:
    - exp_labels: {job: kvd, severity: critical}
      exp_annotations: {summary: "kvd: too few members are serving (0). Next: upgrade status"}
- name: silent during a rolling restart, in which each member is first down and then unready
  interval: 1m
  input_series:
  - {series: 'leaderlast_program_info{job="kvd",instance="m1",product="kvd",version="1.1"}', values: '1 stale 1x7'}
  - {series: 'leaderlast_min_available_members{job="kvd",instance="m1"}', values: '1 stale 1x7'}
  - {series: 'leaderlast_serving{job="kvd",instance="m1",reason=""}', values: '1 stale _ _ 1x5'}
  - {series: 'leaderlast_serving{job="kvd",instance="m1",reason="ServerNotReady"}', values: '_ _ 0 0 stale'}
  - {series: 'leaderlast_program_info{job="kvd",instance="m2",product="kvd",version="1.1"}', values: '1x3 stale 1x4'}
  - {series: 'leaderlast_min_available_members{job="kvd",instance="m2"}', values: '1x3 stale 1x4'}
  - {series: 'leaderlast_serving{job="kvd",instance="m2",reason=""}', values: '1x3 stale _ _ 1x2'}
  - {series: 'leaderlast_serving{job="kvd",instance="m2",reason="ServerNotReady"}', values: '_x5 0 0 stale'}
  alert_rule_test:
  - {eval_time: 2m, alertname: UpgradeFleetUnavailable, exp_alerts: []}
  - {eval_time: 3m, alertname: UpgradeFleetUnavailable, exp_alerts: []}
  - {eval_time: 4m, alertname: UpgradeFleetUnavailable, exp_alerts: []}
  - {eval_time: 5m, alertname: UpgradeFleetUnavailable, exp_alerts: []}
  - {eval_time: 6m, alertname: UpgradeFleetUnavailable, exp_alerts: []}
  - {eval_time: 7m, alertname: UpgradeFleetUnavailable, exp_alerts: []}
- name: silent while older members do not export the gauges
  interval: 1m
  input_series:
  - {series: 'leaderlast_program_info{job="kvd",instance="m1",product="kvd",version="1.0"}', values: '1x9'}
  - {series: 'leaderlast_program_info{job="kvd",instance="m2",product="kvd",version="1.0"}', values: '1x9'}
  - {series: 'leaderlast_program_info{job="kvd",instance="m3",product="kvd",version="1.1"}', values: '_x4 1x5'}
  - {series: 'leaderlast_min_available_members{job="kvd",instance="m3"}', values: '_x4 2x5'}
  - {series: 'leaderlast_serving{job="kvd",instance="m3",reason="ServerNotReady"}', values: '_x4 0x5'}
  alert_rule_test:
  - {eval_time: 3m, alertname: UpgradeFleetUnavailable, exp_alerts: []}
  - {eval_time: 8m, alertname: UpgradeFleetUnavailable, exp_alerts: []}
