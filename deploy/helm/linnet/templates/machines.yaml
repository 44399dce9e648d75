{{- if and (include "linnet.clustered" .) (not .Values.cluster.existingSecret) }}
{{- $name := printf "%s-machines" (include "linnet.name" .) }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{- include "linnet.labels" . | nindent 4 }}
data:
  {{- with (lookup "v1" "Secret" .Release.Namespace $name).data }}
  {{- toYaml . | nindent 2 }}
  {{- else }}
  {{- /* The CA key is discarded, so no one can issue a certificate for another node. */}}
  {{- $ca := genCA "Linnet machines" 3650 }}
  {{- $own := genSignedCert "Linnet machine" nil (splitList " " (include "linnet.hosts" .) | toJson | fromJsonArray) 3650 $ca }}
  ca.crt: {{ $ca.Cert | b64enc }}
  tls.crt: {{ $own.Cert | b64enc }}
  tls.key: {{ $own.Key | b64enc }}
  {{- end }}
{{- end }}
