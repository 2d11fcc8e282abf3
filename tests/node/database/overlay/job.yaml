{{- /*
Helm hooks run in every upgrade, also in one for a new password, so this one is rendered only for a higher version. The ConfigMap
changes after the hook. Until then, only the operator keeps another attempt from running the migration again.
*/ -}}
{{- $prefix := include "miniflux.prefix" . -}}
{{- $version := .Application.Package.Version -}}
{{- $config := lookup "v1" "ConfigMap" .Release.Namespace (print $prefix "-config") -}}
{{- $installed := dig "metadata" "labels" "app.kubernetes.io/version" $version $config -}}
{{- if semverCompare (print ">" $installed) $version }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $prefix }}-migrate
  annotations:
    helm.sh/hook: pre-upgrade
spec:
  backoffLimit: 0
  template:
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      securityContext:
        {{- include "miniflux.podSecurity" 65534 | nindent 8 }}
      {{- include "test.client" (dict "root" $ "script" "migrate") | nindent 6 }}
{{- end }}
