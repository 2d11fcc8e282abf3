# Pods that do nothing and give way to any other, so that an autoscaler keeps spare capacity.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: headroom
spec:
  replicas: {{ len .Values.global.discovery.zones | max 1 }}
  selector:
    matchLabels: {app: headroom}
  template:
    metadata:
      labels: {app: headroom}
    spec:
      priorityClassName: platform-placeholder
      containers:
        - name: pause
          image: registry.k8s.io/pause:3.10
          resources:
            requests: {cpu: {{ .Values.headroom.cpu | quote }}}
