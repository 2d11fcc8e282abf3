apiVersion: v1
kind: Secret
metadata: {name: login}
stringData: {password: made-up-password}
---
apiVersion: v1
kind: Pod
metadata:
  name: web
  annotations:
    devcluster.barbless.dev/run: crash
    devcluster.barbless.dev/log: "fatal: cannot log in with made-up-password"
spec:
  containers: [{name: web, image: example.com/web}]
