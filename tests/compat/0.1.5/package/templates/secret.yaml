{{- $ca := genCA "compat" 365 }}
{{- $server := genSignedCert "server" nil (list "example.com") 365 $ca }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ .Release.Name }}-credentials
data:
  password: {{ randAlphaNum 16 | b64enc }}
  ca.key: {{ $ca.Key | b64enc }}
  tls.key: {{ $server.Key | b64enc }}
  self-signed.key: {{ (genSelfSignedCert "self" nil nil 365).Key | b64enc }}
  signing.key: {{ genPrivateKey "ecdsa" | b64enc }}
  id: {{ uuidv4 | b64enc }}
stringData:
  second-password: {{ randAlphaNum 16 | quote }}
  hook-token: {{ .Values.internal.token | quote }}
  api-key: {{ .Values.apiKey | quote }}
  license: {{ .Values.internal.license | quote }}
