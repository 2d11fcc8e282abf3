{{- if .Values.webhook.enabled }}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
{{ include "barbless.metadata" (list . (include "barbless.global" .) "") }}
webhooks:
  - name: applications.barbless.dev
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: {{ .Values.webhook.failurePolicy }}
    timeoutSeconds: {{ .Values.webhook.timeoutSeconds }}
    # The operator writes the caBundle.
    clientConfig:
      service: {name: barbless, namespace: {{ .Release.Namespace | quote }}, port: 443, path: /validate/v1alpha1/applications}
    rules:
      - {apiGroups: [deckhouse.io], apiVersions: [v1alpha1], resources: [applications], operations: [CREATE, UPDATE], scope: Namespaced}
    {{- with .Values.watchNamespace }}
    namespaceSelector:
      matchLabels: {kubernetes.io/metadata.name: {{ quote . }}}
    {{- end }}
    # Finalizers can be added and removed while the webhook is unreachable.
    matchConditions:
      - name: not-the-operator
        expression: request.userInfo.username != '{{ include "barbless.user" . }}'
      - name: not-being-deleted
        # The delete hooks of an Application with take-over get the values of the Helm release.
        {{- $takeOver := "'packages.deckhouse.io/take-over'" }}
        expression: >-
          request.operation == 'CREATE' || !has(oldObject.metadata.deletionTimestamp)
          || (has(object.metadata.annotations) && {{ $takeOver }} in object.metadata.annotations
          && !(has(oldObject.metadata.annotations) && {{ $takeOver }} in oldObject.metadata.annotations
          && oldObject.metadata.annotations[{{ $takeOver }}] == object.metadata.annotations[{{ $takeOver }}]))
  {{- if .Values.modules.enabled }}
  - name: moduleconfigs.barbless.dev
    admissionReviewVersions: [v1]
    sideEffects: None
    # Modules may provide the network that the webhook needs. The leader checks the settings again before it uses them.
    failurePolicy: Ignore
    timeoutSeconds: {{ .Values.webhook.timeoutSeconds }}
    clientConfig:
      service: {name: barbless, namespace: {{ .Release.Namespace | quote }}, port: 443, path: /validate/v1alpha1/moduleconfigs}
    rules:
      - {apiGroups: [deckhouse.io], apiVersions: [v1alpha1], resources: [moduleconfigs], operations: [CREATE, UPDATE], scope: Cluster}
  {{- end }}
{{- end }}
