{{- range $name, $value := dict "high" 100000 "placeholder" -1 }}
---
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: platform-{{ $name }}
value: {{ $value }}
{{- end }}
