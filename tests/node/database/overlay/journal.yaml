# What the client and the migrations have done, kept outside the database.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ include "miniflux.prefix" . }}-journal
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 1Gi}
