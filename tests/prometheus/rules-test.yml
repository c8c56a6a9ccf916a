# For `promtool test rules`. Host `a` is well throughout; each rule is raised by host `b`.
rule_files: [../../docs/integrations/prometheus-rules.yml]
evaluation_interval: 1m
tests:
  - name: an alert of the list fires once, and ends when it is silenced
    interval: 1m
    input_series:
      - series: palisade_alert{instance="a",id="1f",kind="server-silent",severity="critical",subject="pbx1",silenced="false"}
        values: 1 1 stale
      - series: palisade_alert{instance="b",id="1f",kind="server-silent",severity="critical",subject="pbx1",silenced="false"}
        values: 1 1 stale
      - series: palisade_alert{instance="a",id="1f",kind="server-silent",severity="critical",subject="pbx1",silenced="true"}
        values: _ _ 1 1
    alert_rule_test:
      - eval_time: 1m
        alertname: PalisadeAlert
        exp_alerts:
          - exp_labels: { id: 1f, kind: server-silent, severity: critical, subject: pbx1 }
            exp_annotations: { summary: "server-silent: pbx1; see `palisade alerts`" }
      - { eval_time: 3m, alertname: PalisadeAlert, exp_alerts: [] }

  - name: the cluster is down only when no host answers
    interval: 1m
    input_series:
      - { series: 'up{job="palisade",instance="a"}', values: 1x5 0x5 }
      - { series: 'up{job="palisade",instance="b"}', values: 0x11 }
    alert_rule_test:
      - { eval_time: 5m, alertname: PalisadeDown, exp_alerts: [] }
      - eval_time: 8m
        alertname: PalisadeDown
        exp_alerts:
          - exp_labels: { job: palisade, severity: critical }
            exp_annotations: { summary: No host of Palisade answers }

  - name: the alerts of a server go on when it moves
    interval: 1m
    input_series:
      - { series: 'palisade_vps_failed_calls_ratio{instance="a",server="pbx1"}', values: 0.5x7 stale }
      - { series: 'palisade_vps_failed_calls_ratio{instance="b",server="pbx1"}', values: _x8 0.5x7 }
      - { series: 'palisade_vps_failed_calls_ratio{instance="a",server="pbx2"}', values: 0.1x15 }
      - { series: 'palisade_vps_backup_age_seconds{instance="b",server="pbx1"}', values: 172500+60x15 }
      - { series: 'palisade_vps_backup_age_seconds{instance="a",server="pbx2"}', values: 86400+60x15 }
    promql_expr_test:
      - { eval_time: 4m, expr: 'ALERTS{alertstate="firing"}', exp_samples: [] }
      - eval_time: 12m
        expr: count by (alertname, server) (ALERTS{alertstate="firing"})
        exp_samples:
          - { labels: '{alertname="PalisadeCallsFail",server="pbx1"}', value: 1 }
          - { labels: '{alertname="PalisadeBackupOld",server="pbx1"}', value: 1 }

  - name: each rule about hosts names only the host that has the trouble
    interval: 1m
    input_series:
      - { series: 'palisade_host_cpu_ratio{instance="a"}', values: 1x9 0.3x10 }
      - { series: 'palisade_host_cpu_ratio{instance="b"}', values: 0.95x20 }
      - { series: 'palisade_host_memory_bytes{instance="a"}', values: 100x20 }
      - { series: 'palisade_host_memory_bytes{instance="b"}', values: 100x20 }
      - { series: 'palisade_host_memory_used_bytes{instance="a"}', values: 90x20 }
      - { series: 'palisade_host_memory_used_bytes{instance="b"}', values: 97x20 }
      - { series: 'palisade_sensor_packets_total{instance="a"}', values: 0+9x20 }
      - { series: 'palisade_sensor_packets_total{instance="b"}', values: 7x20 }
      - { series: 'palisade_sensor_lost_total{instance="a"}', values: 7x20 }
      - { series: 'palisade_sensor_lost_total{instance="b"}', values: 0+1x20 }
      - { series: 'palisade_sensor_panics_total{instance="a"}', values: 7x20 }
      - { series: 'palisade_sensor_panics_total{instance="b"}', values: 0x9 1x10 }
      - { series: 'palisade_rule_idle_seconds{instance="a",rule="bad-registrations"}', values: 1e9x20 }
      - { series: 'palisade_rule_idle_seconds{instance="b",rule="bad-registrations"}', values: 1e9x20 }
      - { series: 'process_start_time_seconds{instance="a",job="palisade"}', values: 0x20 }
      - { series: 'process_start_time_seconds{instance="b",job="palisade"}', values: -700000x20 }
      - { series: 'palisade_firewall_table_rebuilt_total{instance="a"}', values: 7x20 }
      - { series: 'palisade_firewall_table_rebuilt_total{instance="b"}', values: 0x9 1x10 }
      - { series: 'palisade_drop_delay_seconds_bucket{instance="a",le="0.01"}', values: 0+9x20 }
      - { series: 'palisade_drop_delay_seconds_bucket{instance="a",le="+Inf"}', values: 0+9x20 }
      - { series: 'palisade_drop_delay_seconds_bucket{instance="b",le="0.01"}', values: 0+5x20 }
      - { series: 'palisade_drop_delay_seconds_bucket{instance="b",le="0.1"}', values: 0+9x20 }
      - { series: 'palisade_drop_delay_seconds_bucket{instance="b",le="+Inf"}', values: 0+9x20 }
      - { series: 'palisade_sign_ins_total{instance="a",outcome="accepted"}', values: 0+9x20 }
      - { series: 'palisade_sign_ins_total{instance="a",outcome="refused"}', values: 0x9 3x10 }
      - { series: 'palisade_sign_ins_total{instance="b",outcome="refused"}', values: 0+9x20 }
      - { series: 'palisade_api_connections_refused_total{instance="a"}', values: 7x20 }
      - { series: 'palisade_api_connections_refused_total{instance="b"}', values: 0x9 1x10 }
    promql_expr_test:
      - eval_time: 20m
        expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        exp_samples:
          - { labels: '{alertname="PalisadeHostBusy",instance="b"}', value: 1 }
          - { labels: '{alertname="PalisadeHostMemoryLow",instance="b"}', value: 1 }
          - { labels: '{alertname="PalisadeSensorSeesNothing",instance="b"}', value: 1 }
          - { labels: '{alertname="PalisadeSensorOverloaded",instance="b"}', value: 1 }
          - { labels: '{alertname="PalisadeSensorPanics",instance="b"}', value: 1 }
          - { labels: '{alertname="PalisadeRuleIdle",instance="b"}', value: 1 }
          - { labels: '{alertname="PalisadeFirewallChanged",instance="b"}', value: 1 }
          - { labels: '{alertname="PalisadeDropsLate",instance="b"}', value: 1 }
          - { labels: '{alertname="PalisadeConsolePasswordsGuessed",instance="b"}', value: 1 }
          - { labels: '{alertname="PalisadeConnectionsRefused",instance="b"}', value: 1 }
