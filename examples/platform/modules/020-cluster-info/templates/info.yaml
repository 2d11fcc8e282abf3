apiVersion: v1
kind: ConfigMap
metadata:
  name: platform-info
  namespace: kube-public
data:
  name: {{ .Values.global.clusterName | quote }}
  zones: {{ join "," .Values.global.discovery.zones | quote }}
  modules: {{ join "," .Values.global.enabledModules | quote }}
