# A rule file of Prometheus; the chart wraps it in a PrometheusRule.
groups:
  - name: barbless
    rules:
      - alert: BarblessNoLeader
        expr: absent(leader_election_master_status{name="barbless"} == 1)
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: No Barbless operator holds the Lease.
          description: No application is reconciled and no hook runs. Check the operator's Pods and their logs.
      - alert: BarblessApiErrors
        expr: |-
          sum by (job) (rate(rest_client_requests_total{code=~"5..|429|<error>"}[5m]) and on (job, instance) barbless_build_info)
          / sum by (job) (rate(rest_client_requests_total[5m]) and on (job, instance) barbless_build_info) > 0.1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Over 10% of the operator's API requests fail.
          description: Check the API server, its priority and fairness limits, and the operator's NetworkPolicy.
      - alert: BarblessCertificateExpiring
        expr: min by (job) (barbless_certificate_expiration_timestamp_seconds) - time() < 7 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: The operator's serving certificate expires within a week.
          description: It should have been renewed. The operator's log says why it was not.
      - alert: ApplicationDegraded
        expr: max by (application) (barbless_application_info{state=~"Degraded|Failed"})
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.application }} is degraded or has failed.'
          description: 'Run: barbless why {{ $labels.application | reReplaceAll "^[^.]+$" "module/$0" | reReplaceAll "[.]" "/" }}'
      - alert: ApplicationSuspended
        expr: max by (application) (barbless_application_info{state="Suspended"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.application }} has lost a requirement and was uninstalled.'
          description: 'Run: barbless why {{ $labels.application | reReplaceAll "^[^.]+$" "module/$0" | reReplaceAll "[.]" "/" }}'
      - alert: ApplicationFrozen
        expr: max by (application) (barbless_application_condition{type="Frozen",status="True"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.application }} is not reconciled because a requirement is unknown or a settings source is unusable.'
          description: 'Run: barbless why {{ $labels.application | reReplaceAll "^[^.]+$" "module/$0" | reReplaceAll "[.]" "/" }}'
      - alert: ApplicationRolloutStuck
        expr: max by (application) (barbless_application_info{state=~"Pending|Updating"})
        for: 45m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.application }} does not finish its installation or upgrade.'
          description: 'Run: barbless why {{ $labels.application | reReplaceAll "^[^.]+$" "module/$0" | reReplaceAll "[.]" "/" }}'
      - alert: ApplicationDeletionStuck
        expr: max by (application) (barbless_application_info{state="Deleting"})
        for: 45m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.application }} does not finish its deletion.'
          description: 'Run: barbless why {{ $labels.application | reReplaceAll "^[^.]+$" "module/$0" | reReplaceAll "[.]" "/" }}'
      - alert: ApplicationIsInMaintenanceMode
        expr: max by (application) (deckhouse_application_maintenance)
        for: 5m
        labels: {severity: info}
        annotations:
          summary: '{{ $labels.application }} is in maintenance mode.'
          description: Its objects are neither updated nor restored. Remove spec.maintenance to end it.
      - alert: ApplicationQueueStuck
        expr: max by (application, queue) (barbless_queue_failures{application!=""}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'A task of the queue {{ $labels.queue }} keeps failing.'
          description: 'Run: barbless why {{ $labels.application | reReplaceAll "^[^.]+$" "module/$0" | reReplaceAll "[.]" "/" }}'
      - alert: ModuleRemovalStuck
        expr: max by (application) (barbless_application_info{state="Disabling"})
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'The removal of the module {{ $labels.application }} waits for approval or does not finish.'
          description: 'Run: barbless why module/{{ $labels.application }}'
      - alert: ModuleQueueStuck
        expr: max by (queue) (barbless_queue_failures{application=""}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'A task of the queue {{ $labels.queue }} keeps failing.'
          description: 'Modules that come after it wait. Run: barbless debug queue list'
      - alert: ApplicationHookFailing
        expr: |-
          sum by (application, hook) (rate(barbless_hook_runs_total{result!~"success|cancelled|not-yet"}[10m]))
          / sum by (application, hook) (rate(barbless_hook_runs_total[10m])) > 0.5
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'Most runs of the hook {{ $labels.hook }} of {{ $labels.application }} fail.'
          description: 'Run: barbless why {{ $labels.application | reReplaceAll "^[^.]+$" "module/$0" | reReplaceAll "[.]" "/" }}'
      - alert: ApplicationHookThrottled
        expr: max by (application, hook, limit) (barbless_hook_budget_exceeded) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The hook {{ $labels.hook }} of {{ $labels.application }} exceeds {{ $labels.limit }}.'
          description: 'Run: barbless why {{ $labels.application | reReplaceAll "^[^.]+$" "module/$0" | reReplaceAll "[.]" "/" }}'
      - alert: ApplicationHookDenied
        expr: sum by (application, hook) (increase(barbless_hook_runs_total{result="denied"}[15m])) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: 'The hook {{ $labels.hook }} of {{ $labels.application }} asks for what is not granted.'
          description: 'Run: barbless why {{ $labels.application | reReplaceAll "^[^.]+$" "module/$0" | reReplaceAll "[.]" "/" }}'
