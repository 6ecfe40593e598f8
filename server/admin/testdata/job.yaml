# When the alert of docs/guides/jobs.md fires. TestTheManualsAlertOnAJob copies it to rules.yaml.
# The clock begins at 0, and there are six samples in an hour. So 86400 is a success after 24 h, at sample 144.
rule_files: [rules.yaml]
evaluation_interval: 10m

tests:
  - name: the job succeeds once, and the nodes remember that
    interval: 10m
    input_series:
      - series: 'ticketing_job_last_success_timestamp_seconds{job="ticketing", instance="a", name="billing/backup"}'
        values: '1x200'
      - series: 'ticketing_job_last_success_timestamp_seconds{job="ticketing", instance="b", name="billing/backup"}'
        values: '1x200'
    promql_expr_test:
      - expr: count(count_over_time(ALERTS[26h]))
        eval_time: 25h50m
      - expr: count(ALERTS{alertstate="firing"})
        eval_time: 27h
        exp_samples: [{labels: '{}', value: 1}]

  - name: the job succeeds once, and the nodes forget that
    interval: 10m
    input_series:
      - series: 'ticketing_job_last_success_timestamp_seconds{job="ticketing", instance="a", name="billing/backup"}'
        values: '1x10 stale'
    promql_expr_test:
      - expr: count(count_over_time(ALERTS[26h]))
        eval_time: 25h50m
      - expr: count(ALERTS{alertstate="firing"})
        eval_time: 27h
        exp_samples: [{labels: '{}', value: 1}]

  - name: only another job succeeds, and this job on another cluster
    interval: 10m
    input_series:
      - series: 'ticketing_job_last_success_timestamp_seconds{job="ticketing", instance="a", name="billing/report"}'
        values: '1+600x12'
      - series: 'ticketing_job_last_success_timestamp_seconds{job="ticketing-staging", instance="z", name="billing/backup"}'
        values: '1+600x12'
    promql_expr_test:
      - expr: count(ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{}', value: 1}]

  - name: the next success ends the alert
    interval: 10m
    input_series:
      - series: 'ticketing_job_last_success_timestamp_seconds{job="ticketing", instance="a", name="billing/backup"}'
        values: '1x167 100800x10'
    promql_expr_test:
      - expr: count(ALERTS{alertstate="firing"})
        eval_time: 27h50m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: count(ALERTS{alertstate="firing"})
        eval_time: 28h

  # Only the cluster leader knows when a run ended. Node c is cut off, and misses the second success.
  - name: a failover
    interval: 10m
    input_series:
      - series: 'ticketing_job_last_success_timestamp_seconds{job="ticketing", instance="a", name="billing/backup"}'
        values: '300x20 stale'
      - series: 'ticketing_job_last_success_timestamp_seconds{job="ticketing", instance="b", name="billing/backup"}'
        values: '1x143 86400x150'
      - series: 'ticketing_job_last_success_timestamp_seconds{job="ticketing", instance="c", name="billing/backup"}'
        values: '1x294'
    promql_expr_test:
      - expr: count(count_over_time(ALERTS[49h]))
        eval_time: 49h

  - name: in a rolling restart, all nodes lose the series until the next success
    interval: 10m
    input_series:
      - series: 'ticketing_job_last_success_timestamp_seconds{job="ticketing", instance="a", name="billing/backup"}'
        values: '300x20 stale _x122 86400x150'
      - series: 'ticketing_job_last_success_timestamp_seconds{job="ticketing", instance="b", name="billing/backup"}'
        values: '1x21 stale _x121 86400x150'
      - series: 'ticketing_job_last_success_timestamp_seconds{job="ticketing", instance="c", name="billing/backup"}'
        values: '1x22 stale _x120 86400x150'
    promql_expr_test:
      - expr: count(count_over_time(ALERTS[49h]))
        eval_time: 49h
