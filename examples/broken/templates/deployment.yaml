{{- $name := printf "d8a-%s-web" .Application.Instance.Name }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
spec:
  selector:
    matchLabels:
      app: {{ $name }}
  template:
    metadata:
      labels:
        app: {{ $name }}
      {{- if not .Values.greeting }}
      # The development cluster runs no containers; these tell it what the command below does.
      annotations:
        devcluster.barbless.dev/run: crash
        devcluster.barbless.dev/exit-code: "3"
        devcluster.barbless.dev/log: "fatal: GREETING is not set"
      {{- end }}
    spec:
      containers:
        - name: web
          image: busybox:1.37
          command:
            - sh
            - -c
            - |
              [ -n "$GREETING" ] || { echo "fatal: GREETING is not set"; exit 3; }
              echo "$GREETING" > /tmp/index.html
              exec httpd -f -p 8080 -h /tmp
          env:
            - name: GREETING
              value: {{ .Values.greeting | quote }}
          readinessProbe:
            httpGet: {path: /, port: 8080}
          securityContext:
            runAsNonRoot: true
            runAsUser: 65534
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
            seccompProfile: {type: RuntimeDefault}
