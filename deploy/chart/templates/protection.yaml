{{- if .Values.protection.enabled }}
{{- $name := include "barbless.global" . }}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
{{ include "barbless.metadata" (list . $name "") }}
spec:
  failurePolicy: Fail
  matchConstraints:
    matchPolicy: Equivalent
    resourceRules:
      - apiGroups: ["*"]
        apiVersions: ["*"]
        resources: ["*"]
        operations: [UPDATE, DELETE]
        scope: {{ if .Values.watchNamespace }}Namespaced{{ else }}"*"{{ end }}
    objectSelector:
      matchExpressions:
        - {key: heritage, operator: Exists}
        - {key: packages.deckhouse.io/instance, operator: Exists}
    {{- with .Values.watchNamespace }}
    namespaceSelector:
      matchLabels: {kubernetes.io/metadata.name: {{ quote . }}}
    {{- else }}
    namespaceSelector: {}
    {{- end }}
  variables:
    # The stored object decides, so adding the maintenance label by hand is refused like any other change.
    - name: managed
      expression: >-
        has(oldObject.metadata.labels) && 'packages.deckhouse.io/instance' in oldObject.metadata.labels
        && !('maintenance.deckhouse.io/no-resource-reconciliation' in oldObject.metadata.labels)
        && !has(oldObject.metadata.deletionTimestamp)
    - name: user
      expression: request.userInfo.username
    # What the names of ServiceAccounts of the object's namespace begin with; of any namespace if it has none.
    - name: accounts
      expression: >-
        'system:serviceaccount:' + (has(oldObject.metadata.namespace) ? string(oldObject.metadata.namespace) + ':' : '')
    - name: exempt
      expression: >-
        variables.user in {{ append .Values.protection.exemptUsers (include "barbless.user" .) | toJson }}
        || (has(oldObject.metadata.namespace) && variables.user.startsWith(variables.accounts + 'd8a-'))
        {{- range .Values.protection.exemptGroups }}
        || {{ toJson . }} in request.userInfo.groups
        {{- end }}
        {{- range include "barbless.impersonated" . | fromJsonArray }}
        || (variables.user.startsWith(variables.accounts) && variables.user.endsWith(':{{ . }}'))
        || variables.user == 'system:serviceaccount:{{ $.Release.Namespace }}:{{ . }}'
        {{- end }}
  validations:
    - expression: >-
        !variables.managed || variables.exempt || (request.operation == 'DELETE' && request.resource.resource == 'pods')
        || (request.operation == 'UPDATE' && request.resource.resource == 'secrets'
        && 'packages.deckhouse.io/initial-secret' in oldObject.metadata.labels)
      reason: Forbidden
      message: an Application manages this object; change its settings, or set its spec.maintenance to NoResourceReconciliation
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
{{ include "barbless.metadata" (list . $name "") }}
spec:
  policyName: {{ $name }}
  validationActions: {{ toJson .Values.protection.validationActions }}
{{- end }}
