{{- $isPersistent := eq (include "barbless.kind" .) "StatefulSet" }}
{{- $shards := .Values.shards | default 1 | int }}
{{- if and (gt $shards 1) .Values.watchNamespace }}
{{- fail "shards must be 1 with watchNamespace: a namespace belongs to one shard" }}
{{- end }}
{{- $httpsPort := include "barbless.httpsPort" . }}
{{- $httpPort := include "barbless.httpPort" . }}
{{- if eq $httpsPort $httpPort }}
{{- fail "webhook.port and metricsPort must differ" }}
{{- end }}
{{- if and .Values.hostNetwork (has "10250" (list $httpsPort $httpPort)) }}
{{- fail "with hostNetwork, port 10250 belongs to the kubelet: set webhook.port to a free one, such as 10260" }}
{{- end }}
apiVersion: apps/v1
kind: {{ include "barbless.kind" . }}
{{ include "barbless.own" . }}
spec:
  replicas: {{ .Values.replicaCount }}
  {{- if $isPersistent }}
  serviceName: barbless
  podManagementPolicy: Parallel
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: {{ .Values.dataSizeLimit | quote }}}}
        {{- with .Values.persistence.storageClassName }}
        storageClassName: {{ quote . }}
        {{- end }}
  {{- else }}
  strategy:
    {{- if .Values.hostNetwork }}
    # A new Pod may need the ports of an old one.
    rollingUpdate: {maxUnavailable: 1, maxSurge: 0}
    {{- else }}
    rollingUpdate: {maxUnavailable: 0, maxSurge: 1}
    {{- end }}
  {{- end }}
  selector:
    matchLabels:
      {{- include "barbless.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- merge (include "barbless.labels" . | fromYaml) .Values.podLabels | toYaml | nindent 8 }}
      annotations:
        checksum/health-checks: {{ toJson .Values.healthChecks | sha256sum | quote }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      serviceAccountName: barbless
      {{- if .Values.hostNetwork }}
      hostNetwork: true
      dnsPolicy: ClusterFirstWithHostNet
      {{- end }}
      # The Service would become variables such as BARBLESS_PORT, and the program reads its flags from BARBLESS_*.
      enableServiceLinks: false
      # preStop, 20 s for applications to finish their writes, then open requests and the last spans.
      terminationGracePeriodSeconds: 45
      {{- $security := .Values.podSecurityContext | default dict | deepCopy }}
      {{- if and (.Capabilities.APIVersions.Has "security.openshift.io/v1") (eq (toString $security.runAsUser) "65532") }}
      {{- /* OpenShift assigns the user and the groups, and refuses those of the image. */}}
      {{- $security = omit $security "runAsUser" "runAsGroup" }}
      {{- end }}
      {{- if $isPersistent }}
      {{- /* After a recursive change of permissions, the operator compiles every component again. */}}
      {{- $security = merge $security (dict "fsGroupChangePolicy" "OnRootMismatch") }}
      {{- with $security.runAsGroup }}
      {{- $security = merge $security (dict "fsGroup" .) }}
      {{- end }}
      {{- end }}
      securityContext: {{ toJson $security }}
      {{- range $key, $value := pick .Values "imagePullSecrets" "priorityClassName" "nodeSelector" "tolerations" "affinity" }}
      {{- if $value }}
      {{ $key }}: {{ toJson $value }}
      {{- end }}
      {{- end }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              {{- include "barbless.selector" . | nindent 14 }}
      containers:
        - name: operator
          {{- with .Values.image }}
          {{- $repository := required "set image.repository to where you pushed the image of the Dockerfile" .repository }}
          image: "{{ $repository }}{{ if .digest }}@{{ .digest }}{{ else }}:{{ .tag | default $.Chart.AppVersion }}{{ end }}"
          imagePullPolicy: {{ .pullPolicy }}
          {{- end }}
          args:
            - operator
            - --config=/etc/barbless/config.yaml
            - --data-dir=/data/barbless
            - --listen={{ .Values.bindAddress }}:{{ $httpPort }}
            - --secure-listen={{ .Values.bindAddress }}:{{ $httpsPort }}
            - {{ print "--log-level=" .Values.log.level | quote }}
            - --log-format={{ .Values.log.format }}
            {{- if .Values.webhook.enabled }}
            - --webhook-configuration={{ include "barbless.global" . }}
            {{- end }}
            {{- if gt $shards 1 }}
            - --shards={{ $shards }}
            {{- end }}
            {{- with .Values.watchNamespace }}
            - --watch-namespace={{ . }}
            {{- end }}
            {{- if .Values.modules.enabled }}
            - {{ with .Values.modules.path }}{{ print "--modules=" . | quote }}{{ else }}--enable-modules{{ end }}
            - --modules-namespace={{ include "barbless.modulesNamespace" . }}
            - {{ print "--bundle=" .Values.modules.bundle | quote }}
            {{- with .Values.modules.edition }}
            - {{ print "--edition=" . | quote }}
            {{- end }}
            {{- end }}
            {{- if .Values.healthChecks }}
            - --health-config=/etc/barbless/health.yaml
            {{- end }}
            {{- if .Values.upgradeCRDs }}
            - --install-crds
            {{- end }}
            {{- range .Values.extraArgs }}
            - {{ quote . }}
            {{- end }}
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {apiVersion: v1, fieldPath: metadata.name}}}
            - {name: POD_NAMESPACE, valueFrom: {fieldRef: {apiVersion: v1, fieldPath: metadata.namespace}}}
            {{- if dig "limits" "memory" "" (.Values.resources | default dict) }}
            - {name: BARBLESS_MEMORY_LIMIT, valueFrom: {resourceFieldRef: {resource: limits.memory, divisor: "1"}}}
            {{- end }}
            {{- range .Values.extraEnv }}
            - {{ toJson . }}
            {{- end }}
          ports:
            - {name: http, containerPort: {{ $httpPort }}}
            - {name: https, containerPort: {{ $httpsPort }}}
          livenessProbe:
            httpGet: {path: /livez, port: http}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            timeoutSeconds: 5
            periodSeconds: 5
          lifecycle:
            # The API server calls the webhook until it has seen the endpoint go.
            preStop:
              sleep: {seconds: 5}
          terminationMessagePolicy: FallbackToLogsOnError
          {{- $resources := .Values.resources | default dict | deepCopy }}
          {{- if not (dig "limits" "ephemeral-storage" "" $resources) }}
          {{- /* GKE Autopilot evicts a Pod that uses more than it has requested. Elsewhere, a request of the whole
          limit would not fit on small nodes. */}}
          {{- $storage := ternary .Values.dataSizeLimit "1Gi" (and (.Capabilities.APIVersions.Has "auto.gke.io/v1") (not $isPersistent)) }}
          {{- $resources = merge $resources (dict "requests" (dict "ephemeral-storage" $storage)) }}
          {{- end }}
          resources: {{ toJson $resources }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            # The whole folder: a subPath is never updated.
            - {name: config, mountPath: /etc/barbless, readOnly: true}
            - {name: data, mountPath: /data}
            - {name: tmp, mountPath: /tmp}
            {{- if and .Values.modules.enabled .Values.modules.volume }}
            - {name: modules, mountPath: {{ quote .Values.modules.path }}, readOnly: true}
            {{- end }}
            {{- range .Values.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        - {name: config, configMap: {name: barbless}}
        {{- if not $isPersistent }}
        - {name: data, emptyDir: {sizeLimit: {{ .Values.dataSizeLimit | quote }}}}
        {{- end }}
        - {name: tmp, emptyDir: {sizeLimit: 1Gi}}
        {{- if and .Values.modules.enabled .Values.modules.volume }}
        - {{ merge (dict "name" "modules") .Values.modules.volume | toJson }}
        {{- end }}
        {{- range .Values.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
