{{- if include "linnet.hasEdge" . }}
{{- $name := printf "%s-edge" (include "linnet.name" .) }}
{{- $edge := .Values.edge }}
{{- if not (and $edge.drainSeconds $edge.autoscaling) }}
{{- fail "the defaults for edge are missing; upgrade with --reset-then-reuse-values instead of --reuse-values" }}
{{- end }}
{{- if ne (empty $edge.existingSecret) (empty .Values.cluster.existingSecret) }}
{{- fail "set both cluster.existingSecret and edge.existingSecret, or neither, so that the nodes trust each other's certificates" }}
{{- end }}
{{- if and .Values.service.edgeOnly (not $edge.autoscaling.enabled) (not $edge.replicas) }}
{{- fail "no pod would get clients; raise edge.replicas, or turn off service.edgeOnly" }}
{{- end }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  labels: {{- include "linnet.labels" . | nindent 4 }}
spec:
  {{- if not $edge.autoscaling.enabled }}
  replicas: {{ $edge.replicas }}
  {{- end }}
  # Pace a rolling update, so that the clients do not all reconnect at once.
  minReadySeconds: 10
  strategy:
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  selector:
    matchLabels: {{- include "linnet.edgeSelector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- merge (include "linnet.edgeSelector" . | fromYaml) (include "linnet.allSelector" . | fromYaml) .Values.podLabels | toYaml | nindent 8 }}
      annotations: {{- merge (dict "checksum/config" (include "linnet.edgeConfig" . | sha256sum)) .Values.podAnnotations | toYaml | nindent 8 }}
    spec:
      terminationGracePeriodSeconds: {{ add $edge.drainSeconds 10 }}
      {{- include "linnet.pod" . | nindent 6 }}
      {{- range $key := list "nodeSelector" "tolerations" }}
      {{- with get $edge $key | default (get $.Values $key) }}
      {{ $key }}: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- end }}
      {{- with $edge.affinity }}
      affinity: {{- toYaml . | nindent 8 }}
      {{- end }}
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "linnet.edgeSelector" . | nindent 14 }}
      containers:
        - name: linnet
          {{- include "linnet.container" . | nindent 10 }}
          args: [serve]
          envFrom: {{- toYaml (.Values.extraEnvFrom | default list) | nindent 12 }}
          env:
            - {name: LINNET_CONFIG, value: /config/edge.yaml}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports: {{- include "linnet.ports" . | nindent 12 }}
          readinessProbe:
            {{- include "linnet.readinessProbe" . | nindent 12 }}
            periodSeconds: 5
            timeoutSeconds: 5
          {{- /* Without a data directory, the probe cannot find a management API that has been moved. */}}
          {{- $admin := (.Values.config).admin | default dict }}
          {{- $moved := or $admin.tls (not (regexMatch `^(0\.0\.0\.0|127\.0\.0\.1|\[::\])?:8081$` (dig "address" ":8081" $admin | toString))) }}
          {{- range .Values.extraEnv }}{{ if regexMatch "^LINNET_ADMIN_(ADDRESS|TLS)" .name }}{{ $moved = true }}{{ end }}{{ end }}
          {{- if not $moved }}
          livenessProbe:
            exec:
              command: [/usr/bin/linnet, healthcheck, "http://127.0.0.1:8081/healthz"]
            periodSeconds: 20
            timeoutSeconds: 10
          {{- end }}
          resources: {{- toYaml $edge.resources | nindent 12 }}
          volumeMounts:
            - {name: edge, mountPath: /edge, readOnly: true}
            {{- include "linnet.mounts" . | nindent 12 }}
      volumes:
        {{- include "linnet.configVolume" (list . "linnet.edgeFiles") | nindent 8 }}
        - name: edge
          secret:
            secretName: {{ $edge.existingSecret | default $name }}
            defaultMode: 0440
        {{- include "linnet.volumes" . | nindent 8 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels: {{- include "linnet.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "linnet.edgeSelector" . | nindent 6 }}
{{- if $edge.autoscaling.enabled }}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: {{ $name }}
  labels: {{- include "linnet.labels" . | nindent 4 }}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: {{ $name }}}
  minReplicas: {{ $edge.autoscaling.minReplicas }}
  maxReplicas: {{ $edge.autoscaling.maxReplicas }}
  metrics:
    - type: Resource
      resource:
        name: cpu
        target: {type: Utilization, averageUtilization: {{ $edge.autoscaling.targetCPUUtilizationPercentage }}}
  # Removing a pod makes its clients reconnect, so remove them slowly.
  behavior:
    scaleDown:
      stabilizationWindowSeconds: 600
      policies:
        - {type: Pods, value: 1, periodSeconds: 300}
{{- end }}
{{- end }}
