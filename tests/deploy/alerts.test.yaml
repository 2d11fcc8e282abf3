# For `promtool test rules`: each alert fires for its trouble, and none for an operator that is well.
rule_files: [../../deploy/chart/files/alerts.yaml]
evaluation_interval: 1m
tests:
  - name: all is well
    interval: 1m
    input_series:
      - {series: 'barbless_build_info{job="b",instance="0"}', values: 1x70}
      # A hand-over, a short upgrade, a few retries.
      - {series: 'leader_election_master_status{name="barbless",instance="0"}', values: 1x30 stale}
      - {series: 'leader_election_master_status{name="barbless",instance="1"}', values: 0x32 1x40}
      - {series: 'barbless_application_info{application="a.b",state="Updating"}', values: 1x20 stale}
      - {series: 'barbless_application_info{application="a.b",state="Ready"}', values: _x21 1x50}
      - {series: 'barbless_queue_failures{application="a.b",queue="a.b"}', values: 0 1 2 3 0x70}
      - {series: 'barbless_queue_failures{queue="main"}', values: 0 1 2 3 0x70}
      - {series: 'barbless_hook_runs_total{application="a.b",hook="h",result="success"}', values: 0+9x70}
      - {series: 'barbless_hook_runs_total{application="a.b",hook="h",result="error"}', values: 0+1x70}
      - {series: 'barbless_hook_runs_total{application="a.b",hook="waiting",result="not-yet"}', values: 0+9x70}
      - {series: 'barbless_hook_budget_exceeded{application="a.b",hook="h",limit="runsPerMinute"}', values: 1x2 stale}
      - {series: 'barbless_certificate_expiration_timestamp_seconds{job="b"}', values: 2592000x70}
      - {series: 'rest_client_requests_total{job="b",instance="0",code="404"}', values: 0+9x70}
      - {series: 'rest_client_requests_total{job="another-controller",instance="9",code="500"}', values: 0+9x70}
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS{alertstate="firing"}[70m])', eval_time: 70m, exp_samples: []}
  - name: nothing is
    interval: 1m
    input_series:
      - {series: 'barbless_build_info{job="b",instance="0"}', values: 1x70}
      - {series: 'leader_election_master_status{name="barbless"}', values: 0x70}
      - {series: 'leader_election_master_status{name="kube-scheduler"}', values: 1x70}
      - {series: 'rest_client_requests_total{job="b",instance="0",code="<error>"}', values: 0+9x70}
      - {series: 'barbless_certificate_expiration_timestamp_seconds{job="b"}', values: 86400x70}
      - {series: 'barbless_application_info{application="a.failed",state="Failed"}', values: 1x70}
      - {series: 'barbless_application_info{application="a.suspended",state="Suspended"}', values: 1x70}
      - {series: 'barbless_application_info{application="a.updating",state="Updating"}', values: 1x70}
      - {series: 'barbless_application_info{application="a.deleting",state="Deleting"}', values: 1x70}
      - {series: 'barbless_application_condition{application="a.frozen",type="Frozen",status="True"}', values: 1x70}
      - {series: 'barbless_application_info{application="db",state="Disabling"}', values: 1x70}
      - {series: 'deckhouse_application_maintenance{application="a.b"}', values: 1x70}
      - {series: 'barbless_queue_failures{application="a.b",queue="a.b"}', values: 0+1x70}
      - {series: 'barbless_queue_failures{queue="main"}', values: 0+1x70}
      - {series: 'barbless_hook_runs_total{application="a.b",hook="h",result="denied"}', values: 0+1x70}
      - {series: 'barbless_hook_budget_exceeded{application="a.b",hook="h",limit="runsPerMinute"}', values: 1x70}
    promql_expr_test:
      - expr: count by (alertname, application) (ALERTS{alertstate="firing"})
        eval_time: 70m
        exp_samples:
          - {labels: '{alertname="BarblessNoLeader"}', value: 1}
          - {labels: '{alertname="BarblessApiErrors"}', value: 1}
          - {labels: '{alertname="BarblessCertificateExpiring"}', value: 1}
          - {labels: '{alertname="ApplicationDegraded",application="a.failed"}', value: 1}
          - {labels: '{alertname="ApplicationSuspended",application="a.suspended"}', value: 1}
          - {labels: '{alertname="ApplicationFrozen",application="a.frozen"}', value: 1}
          - {labels: '{alertname="ApplicationRolloutStuck",application="a.updating"}', value: 1}
          - {labels: '{alertname="ApplicationDeletionStuck",application="a.deleting"}', value: 1}
          - {labels: '{alertname="ApplicationIsInMaintenanceMode",application="a.b"}', value: 1}
          - {labels: '{alertname="ApplicationQueueStuck",application="a.b"}', value: 1}
          - {labels: '{alertname="ModuleRemovalStuck",application="db"}', value: 1}
          - {labels: '{alertname="ModuleQueueStuck"}', value: 1}
          - {labels: '{alertname="ApplicationHookFailing",application="a.b"}', value: 1}
          - {labels: '{alertname="ApplicationHookThrottled",application="a.b"}', value: 1}
          - {labels: '{alertname="ApplicationHookDenied",application="a.b"}', value: 1}
    alert_rule_test:
      - alertname: ApplicationDegraded
        eval_time: 20m
        exp_alerts:
          - exp_labels: {application: a.failed, severity: warning}
            exp_annotations: {summary: a.failed is degraded or has failed., description: 'Run: barbless why a/failed'}
      - alertname: ApplicationHookThrottled
        eval_time: 20m
        exp_alerts:
          - exp_labels: {application: a.b, hook: h, limit: runsPerMinute, severity: warning}
            exp_annotations: {summary: The hook h of a.b exceeds runsPerMinute., description: 'Run: barbless why a/b'}
