{{- /* What the next upgrade or rollback must know about this revision. See checks.yaml. */}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "linnet.name" . }}-state
  labels: {{- include "linnet.labels" . | nindent 4 }}
data:
  replicas: {{ quote .Values.replicas }}
  skip-check: "false"
  volume-size: {{ quote .Values.persistence.size }}
  {{- range until (int (include "linnet.clusterSize" .)) }}
  guard-size-{{ . }}: cannot reduce the number of data nodes; keep replicas={{ $.Values.replicas }}{{ if eq (int $.Values.replicas) 1 }} and edge.enabled=true{{ end }}
  {{- end }}
  {{- $url := include "linnet.readiness" . }}
  {{- if and (hasSuffix "/healthz" $url) (not (.Values.maintenance).enabled) }}
  {{- /* The last pod restarts first, so it may be down. */}}
  {{- range $i, $host := include "linnet.hosts" . | splitList " " | initial }}
  guard-node-{{ $i }}: {{ replace "127.0.0.1" $host $url }}
  {{- end }}
  {{- end }}
