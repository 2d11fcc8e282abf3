apiVersion: v1
kind: Service
{{ include "barbless.own" . }}
spec:
  selector:
    {{- include "barbless.selector" . | nindent 4 }}
  ports:
    - {name: https, port: 443, targetPort: https}
    - {name: http, port: 8080, targetPort: http}
