{{- if .Values.migrate }}
apiVersion: batch/v1
kind: Job
metadata:
  name: backup
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-weight: "-1"
spec:
  template:
    spec:
      restartPolicy: Never
      containers:
        - {name: backup, image: example.com/backup}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: migration
  annotations:
    helm.sh/hook: pre-upgrade
    # It runs until a test removes this.
    devcluster.barbless.dev/run: hang
spec:
  template:
    spec:
      restartPolicy: Never
      containers:
        - {name: migration, image: example.com/migration}
{{- end }}
