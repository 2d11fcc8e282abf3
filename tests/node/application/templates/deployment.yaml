{{- $name := printf "d8a-%s" .Application.Instance.Name }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
spec:
  selector:
    matchLabels: {app: {{ $name }}}
  template:
    metadata:
      labels: {app: {{ $name }}}
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 5
      containers:
        - name: server
          image: {{ .Values.image | quote }}
          imagePullPolicy: IfNotPresent
          # Any command that keeps running would do. This one listens on the Pod's loopback interface.
          args: [devcluster, --no-controllers, {{ print "--port=" .Values.port | quote }}]
          env:
            - {name: GREETING, value: {{ .Values.internal.greeting | quote }}}
            - {name: VERSION, value: {{ .Application.Package.Version | trimPrefix "v" | quote }}}
          securityContext:
            runAsNonRoot: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
            seccompProfile: {type: RuntimeDefault}
  # Without a probe, a container that exits at once counts as ready for a moment.
  minReadySeconds: 5
