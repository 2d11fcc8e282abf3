apiVersion: v1
kind: Namespace
metadata:
  name: barbless-system
  labels: {pod-security.kubernetes.io/enforce: restricted}
---
apiVersion: v1
kind: Namespace
metadata:
  name: news
  labels: {pod-security.kubernetes.io/enforce: restricted}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: packages, namespace: barbless-system}
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 1Gi}
---
# In place of DNS for the package's headless Service.
apiVersion: v1
kind: Service
metadata: {name: database, namespace: news}
spec:
  clusterIP: 10.96.0.54
  selector: {app.kubernetes.io/component: database}
  ports: [{port: 5432}]
