{{- if and (include "linnet.clustered" .) (not .Values.cluster.existingSecret) }}
{{- $name := include "linnet.name" . }}
{{- $hosts := list }}
{{- range until 5 }}{{ $hosts = append $hosts (printf "%s-%d.%s-headless" $name . $name) }}{{ end }}
{{- $data := (lookup "v1" "Secret" .Release.Namespace (printf "%s-machines" $name)).data }}
{{- if not $data }}
{{- /* The CA key is discarded, so no one can issue another certificate. This one covers the largest cluster. */}}
{{-   $ca := genCA "Linnet machines" 3650 }}
{{-   $own := genSignedCert "Linnet machine" nil $hosts 3650 $ca }}
{{-   $data = dict "ca.crt" (b64enc $ca.Cert) "tls.crt" (b64enc $own.Cert) "tls.key" (b64enc $own.Key) }}
{{- else if eq (int .Values.replicas) 5 }}
{{-   $der := index (get $data "tls.crt" | b64dec | splitList "-----") 2 | nospace | b64dec }}
{{-   if not (contains (last $hosts) $der) }}
{{-     fail (printf "the certificate in the Secret %s-machines covers only three data nodes; rotate the CA as described in docs/scale/helm.md, and then set replicas=5" $name) }}
{{-   end }}
{{- end }}
{{- $_ := set $data "guard" (b64enc "this sync would replace the generated certificates; set cluster.existingSecret") }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-machines
  labels: {{- include "linnet.labels" . | nindent 4 }}
  annotations: {{- include "linnet.keep" . | nindent 4 }}
data: {{- toYaml $data | nindent 2 }}
{{- $edge := (lookup "v1" "Secret" .Release.Namespace (printf "%s-edge" $name)).data }}
{{- /* The Secret stays in the release, because a rollback cannot adopt one that was left behind. */}}
{{- if or (include "linnet.hasEdgeCA" .) (hasKey ($edge | default dict) "issuer.crt") }}
{{- if not $edge }}
{{- /* A second CA, since the first one's key is gone. The random name lets a new certificate replace a revoked one. */}}
{{-   $ca := genCA "Linnet edge nodes" 3650 }}
{{-   $own := genSignedCert (printf "edge-%s" (randAlphaNum 6 | lower)) nil (list "edge-node.linnet.invalid") 3650 $ca }}
{{-   $edge = dict "issuer.crt" (b64enc $ca.Cert) "tls.crt" (b64enc $own.Cert) "tls.key" (b64enc $own.Key) }}
{{- end }}
{{- $_ := set $edge "ca.crt" (printf "%s\n%s" (get $data "ca.crt" | b64dec) (get $edge "issuer.crt" | b64dec) | b64enc) }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-edge
  labels: {{- include "linnet.labels" . | nindent 4 }}
  annotations: {{- include "linnet.keep" . | nindent 4 }}
data: {{- toYaml $edge | nindent 2 }}
{{- end }}
{{- end }}
