{{/* What the pods of data nodes and edge nodes have in common. */}}

{{- define "linnet.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext: {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}

{{- define "linnet.container" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
args: [serve]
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
{{- end -}}

{{- define "linnet.mounts" -}}
- {name: config, mountPath: /config, readOnly: true}
{{- if .Values.tls.existingSecret }}
- {name: tls, mountPath: /tls, readOnly: true}
{{- end }}
{{- with .Values.extraVolumeMounts }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{- define "linnet.volumes" -}}
- name: config
  configMap:
    name: {{ include "linnet.name" . }}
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
