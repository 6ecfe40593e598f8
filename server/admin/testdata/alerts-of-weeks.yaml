# The cases that last for weeks. They would take too long with the interval of alerts.yaml.
rule_files: [../../../deploy/prometheus-rules.yaml]
evaluation_interval: 1h

tests:
  - name: the variable is forgotten for 15 days, and the server restarts after two hours
    interval: 10m
    input_series:
      - {series: 'ticketing_plaintext_connections{job="ticketing", instance="a"}', values: '3x11 stale 0x2160'}
    alert_rule_test:
      - {alertname: TicketingPlaintextAllowed, eval_time: 13d23h}
      - alertname: TicketingPlaintextAllowed
        eval_time: 14d
        exp_alerts:
          - exp_labels: {job: ticketing, severity: warning}
            exp_annotations:
              summary: ticketing has allowed plaintext beside TLS for 14 days
              description: Switch the remaining clients to TLS, and remove TICKETING_ALLOW_PLAINTEXT.
              runbook: docs/operation/runbook.md#plaintext-is-still-allowed
      - {alertname: TicketingPlaintextAllowed, eval_time: 15d4h}
