apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "linnet.name" . }}
  labels: {{- include "linnet.labels" . | nindent 4 }}
data:
  linnet.yaml: |
    {{- include "linnet.config" . | nindent 4 }}
  {{- if include "linnet.hasEdge" . }}
  edge.yaml: |
    {{- include "linnet.edgeConfig" . | nindent 4 }}
  {{- end }}
