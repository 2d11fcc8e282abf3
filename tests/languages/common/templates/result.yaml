apiVersion: v1
kind: ConfigMap
metadata: {name: d8a-conformance-result}
data:
  result: {{ toJson .Values | sha256sum | quote }}
