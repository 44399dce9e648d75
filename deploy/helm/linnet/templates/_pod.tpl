{{/* What the pods of data nodes, edge nodes and Jobs have in common. */}}

{{- define "linnet.pod" -}}
automountServiceAccountToken: false
{{- with .Values.serviceAccountName }}
serviceAccountName: {{ quote . }}
{{- end }}
{{ include "linnet.podBase" . }}
{{- end -}}

{{- define "linnet.podBase" -}}
{{- with .Values.priorityClassName -}}
priorityClassName: {{ quote . }}
{{ end -}}
enableServiceLinks: false
securityContext: {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}

{{- define "linnet.container" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}{{ with .Values.image.digest }}@{{ . }}{{ end }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
{{ include "linnet.restricted" . }}
{{- end -}}

{{- define "linnet.restricted" -}}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
{{- end -}}

{{- define "linnet.ports" -}}
- {name: mqtt, containerPort: 1883}
- {name: websocket, containerPort: 8083}
{{- if .Values.tls.existingSecret }}
- {name: mqtts, containerPort: 8883}
- {name: wss, containerPort: 8084}
{{- end }}
{{- if (.Values.metrics).enabled }}
- {name: metrics, containerPort: {{ (include "linnet.config" . | fromYaml).admin.address | splitList ":" | last }}}
{{- end }}
{{- end -}}

{{- define "linnet.mounts" -}}
- {name: config-files, mountPath: /config, readOnly: true}
{{- if .Values.tls.existingSecret }}
- {name: tls, mountPath: /tls, readOnly: true}
{{- end }}
{{- if (.Values.metrics).enabled }}
- {name: metrics, mountPath: /metrics, readOnly: true}
{{- end }}
{{- with .Values.extraVolumeMounts }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{- define "linnet.volumes" -}}
{{- if (.Values.metrics).enabled }}
- name: metrics
  secret:
    secretName: {{ required "metrics.enabled needs metrics.existingSecret: a Secret with the keys username (prometheus) and password" .Values.metrics.existingSecret }}
    defaultMode: 0440
{{- end }}
{{- with .Values.tls.existingSecret }}
- name: tls
  secret:
    secretName: {{ . }}
    defaultMode: 0440
{{- end }}
{{- with .Values.extraVolumes }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{- define "linnet.placement" -}}
{{- with .Values.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}

{{- define "linnet.dataEnv" -}}
# Commands and probes in the pod also use this variable to find the broker.
- {name: LINNET_DATA_DIR, value: /data/linnet}
- {name: LINNET_CONFIG, value: /config/linnet.yaml}
{{- if include "linnet.clustered" . }}
- name: LINNET_CLUSTER_ADDRESS
  value: {{ include "linnet.address" . }}
{{- end }}
{{- with .Values.extraEnv }}
{{- toYaml . | nindent 0 }}
{{- end }}
{{- end -}}

{{- define "linnet.dataMounts" -}}
- {name: data, mountPath: /data}
- {name: users, mountPath: /users, readOnly: true}
{{- if include "linnet.clustered" . }}
- {name: machines, mountPath: /machines, readOnly: true}
{{- end }}
{{- if include "linnet.hasEdgeCA" . }}
- {name: edge, mountPath: /edge, readOnly: true}
{{- end }}
{{- include "linnet.mounts" . | nindent 0 }}
{{- end -}}

{{/*
The pod's own configuration, or the latest one if no hook has created that. The last source that has a file wins: see
collectData in Kubernetes' pkg/volume/projected/projected.go. The arguments are those of linnet.configName.
*/}}
{{- define "linnet.configVolume" -}}
- name: config-files
  projected:
    defaultMode: 0440
    sources:
      - secret: {name: {{ include "linnet.latestConfigName" . }}, optional: true}
      - secret: {name: {{ include "linnet.configName" . }}, optional: true}
{{- end -}}

{{- define "linnet.dataVolumes" -}}
{{- $name := include "linnet.name" . -}}
{{ include "linnet.configVolume" (list . "linnet.files") }}
- name: users
  secret:
    secretName: {{ .Values.auth.existingSecret | default (printf "%s-users" $name) }}
    defaultMode: 0440
    items:
      - {key: users, path: users}
{{- if include "linnet.clustered" . }}
- name: machines
  secret:
    secretName: {{ .Values.cluster.existingSecret | default (printf "%s-machines" $name) }}
    defaultMode: 0440
{{- end }}
{{- if include "linnet.hasEdgeCA" . }}
- name: edge
  secret:
    secretName: {{ $name }}-edge
    defaultMode: 0440
    items:
      - {key: ca.crt, path: ca.crt}
{{- end }}
{{- include "linnet.volumes" . | nindent 0 }}
{{- end -}}

{{/* A container that runs a command with a data node's settings and files. Arguments: the context and the node's number. */}}
{{- define "linnet.commandContainer" -}}
{{- $root := first . -}}
{{ include "linnet.container" $root }}
envFrom: {{- toYaml ($root.Values.extraEnvFrom | default list) | nindent 2 }}
env:
  {{- if include "linnet.clustered" $root }}
  - {name: POD_NAME, value: {{ include "linnet.name" $root }}-{{ last . }}}
  {{- end }}
  {{- include "linnet.dataEnv" $root | nindent 2 }}
volumeMounts: {{- include "linnet.dataMounts" $root | nindent 2 }}
{{- end -}}

{{/* No Service selects these pods. A service mesh's sidecar would keep a Job from completing. */}}
{{- define "linnet.jobMetadata" -}}
labels: {{- merge (dict "app.kubernetes.io/name" "linnet-job" "app.kubernetes.io/instance" .Release.Name "sidecar.istio.io/inject" "false") .Values.podLabels | toYaml | nindent 2 }}
annotations: {linkerd.io/inject: disabled}
{{- end -}}

{{- define "linnet.jobResources" -}}
resources: {requests: {cpu: 10m, memory: 32Mi}, limits: {{ toJson ((.Values.resources).limits | default dict) }}}
{{- end -}}
