{{- /* The containers and volumes of a Pod that runs a script of the image. */ -}}
{{- define "test.client" -}}
{{- $prefix := include "miniflux.prefix" .root -}}
containers:
  - name: client
    image: {{ include "postgres.image" .root }}
    command: [{{ quote .script }}, {{ .root.Application.Package.Version | trimPrefix "v" | quote }}]
    securityContext:
      {{- include "miniflux.containerSecurity" .root | nindent 6 }}
    env:
      - name: DATABASE_URL
        valueFrom:
          secretKeyRef: {name: {{ $prefix }}-env, key: databaseUrl}
    {{- if ne .script "migrate" }}
    readinessProbe:
      tcpSocket: {port: 8080}
      periodSeconds: 3
      timeoutSeconds: 10
    {{- end }}
    volumeMounts:
      - {name: journal, mountPath: /journal}
volumes:
  - name: journal
    persistentVolumeClaim: {claimName: {{ $prefix }}-journal}
{{- end -}}
