{{- range until (int .Values.objects) }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: d8a-{{ $.Application.Instance.Name }}-{{ printf "%04d" . }}
data:
  index: "{{ . }}"
{{- end }}
