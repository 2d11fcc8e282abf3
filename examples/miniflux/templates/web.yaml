{{- $labels := dict "root" $ "component" "web" -}}
{{- $prefix := include "miniflux.prefix" . -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ $prefix }}-web
  labels:
    {{- include "miniflux.labels" $labels | nindent 4 }}
spec:
  selector:
    {{- include "miniflux.selector" $labels | nindent 4 }}
  ports:
    - name: http
      port: 80
      targetPort: http
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $prefix }}-web
  labels:
    {{- include "miniflux.labels" $labels | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  selector:
    matchLabels:
      {{- include "miniflux.selector" $labels | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "miniflux.selector" $labels | nindent 8 }}
      annotations:
        # A Pod reads these only when it starts.
        checksum/config: {{ include (print .Template.BasePath "/config.yaml") . | sha256sum }}
        checksum/secret: {{ include (print .Template.BasePath "/secret.yaml") . | sha256sum }}
        checksum/feeds: {{ include "miniflux.opml" . | sha256sum }}
    spec:
      automountServiceAccountToken: false
      securityContext:
        {{- include "miniflux.podSecurity" 65534 | nindent 8 }}
      containers:
        - name: miniflux
          image: {{ include "miniflux.image" . }}
          securityContext:
            {{- include "miniflux.containerSecurity" . | nindent 12 }}
          ports:
            - name: http
              containerPort: 8080
          envFrom:
            - configMapRef:
                name: {{ $prefix }}-config
          env:
            - name: DATABASE_URL
              valueFrom:
                secretKeyRef: {name: {{ $prefix }}-env, key: databaseUrl}
          readinessProbe:
            httpGet: {path: /healthcheck, port: http}
            periodSeconds: 5
          livenessProbe:
            httpGet: {path: /healthcheck, port: http}
            initialDelaySeconds: 15
          resources:
            requests: {cpu: 20m, memory: 64Mi}
            limits: {memory: 256Mi}
        # Puts the feeds of the users into the reader, then sleeps until the list changes and the Pod is replaced.
        - name: import-feeds
          image: {{ include "curl.image" . }}
          securityContext:
            {{- include "miniflux.containerSecurity" . | nindent 12 }}
          command: [sh, -ec]
          args:
            - |
              until curl -sf http://localhost:8080/healthcheck >/dev/null; do sleep 2; done
              curl -sf -u "$ADMIN_USERNAME:$ADMIN_PASSWORD" -X POST --data-binary @/feeds/feeds.opml \
                http://localhost:8080/v1/import
              exec sleep infinity
          env:
            - name: ADMIN_USERNAME
              value: {{ .Values.adminName | quote }}
            - name: ADMIN_PASSWORD
              valueFrom:
                secretKeyRef: {name: {{ $prefix }}-env, key: adminPassword}
          resources:
            requests: {cpu: 5m, memory: 16Mi}
            limits: {memory: 32Mi}
          volumeMounts:
            - name: feeds
              mountPath: /feeds
              readOnly: true
      volumes:
        - name: feeds
          configMap:
            name: {{ $prefix }}-feeds
