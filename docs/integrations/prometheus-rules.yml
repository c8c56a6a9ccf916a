# Alerting rules for Palisade. They expect the scrape job to be named `palisade`.
groups:
  - name: palisade
    rules:
      # Every host shows the cluster's list of alerts, so each alert is taken once.
      - alert: PalisadeAlert
        expr: max without (instance, silenced) (palisade_alert{silenced="false"})
        annotations:
          summary: "{{ $labels.kind }}: {{ $labels.subject }}; see `palisade alerts`"
      # A cluster that is down altogether cannot say so itself.
      - alert: PalisadeDown
        expr: max by (job) (up{job="palisade"}) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: No host of Palisade answers

  - name: palisade-servers
    rules:
      # Without `instance`, a server that moves stays the same alert.
      - alert: PalisadeCallsFail
        expr: max without (instance) (palisade_vps_failed_calls_ratio) > 0.2
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: More than a fifth of the calls at {{ $labels.server }} fail
      - alert: PalisadeBackupOld
        expr: max without (instance) (palisade_vps_backup_age_seconds) > 2 * 86400
        labels: { severity: warning }
        annotations:
          summary: The newest backup of {{ $labels.server }} is older than two days

  - name: palisade-hosts
    rules:
      - alert: PalisadeHostBusy
        expr: palisade_host_cpu_ratio > 0.9
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The processors are nearly used up; `palisade host load` shows by what
      - alert: PalisadeHostMemoryLow
        expr: palisade_host_memory_used_bytes / palisade_host_memory_bytes > 0.95
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Less than 5 % of the memory is available
      - alert: PalisadeSensorSeesNothing
        expr: rate(palisade_sensor_packets_total[5m]) == 0
        for: 10m
        labels: { severity: notice }
        annotations:
          summary: The sensor sees no SIP
      - alert: PalisadeSensorOverloaded
        expr: rate(palisade_sensor_lost_total[5m]) > 0
        labels: { severity: warning }
        annotations:
          summary: The sensor loses packets
      - alert: PalisadeSensorPanics
        expr: increase(palisade_sensor_panics_total[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: Packets make a reader of the sensor panic
      - alert: PalisadeRuleIdle
        expr: >-
          palisade_rule_idle_seconds{rule="bad-registrations"} > 7 * 86400
          and on (instance) time() - process_start_time_seconds{job="palisade"} > 7 * 86400
        labels: { severity: notice }
        annotations:
          summary: No password guessing was seen for a week; the sensor may look at the wrong device
      - alert: PalisadeFirewallChanged
        expr: increase(palisade_firewall_table_rebuilt_total[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: Another program changes the firewall's table
      - alert: PalisadeDropsLate
        expr: histogram_quantile(0.99, rate(palisade_drop_delay_seconds_bucket[1h])) > 0.01
        labels: { severity: warning }
        annotations:
          summary: Attackers are dropped later than after 10 ms
      - alert: PalisadeConsolePasswordsGuessed
        expr: increase(palisade_sign_ins_total{outcome="refused"}[1h]) > 20
        labels: { severity: warning }
        annotations:
          summary: Passwords are guessed at the console
      - alert: PalisadeConnectionsRefused
        expr: increase(palisade_api_connections_refused_total[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: The API turns connections away
