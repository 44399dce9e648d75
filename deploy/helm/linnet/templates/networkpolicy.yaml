{{- if (.Values.networkPolicy).enabled }}
{{- $config := include "linnet.config" . | fromYaml }}
{{- $ports := list }}
{{- range $config.listeners }}
{{-   $port := regexFind `:\d+$` (toString .address) | trimPrefix ":" }}
{{-   if and $port (ne (toString .protocol) "unix") }}
{{-     $ports = append $ports (dict "protocol" (ternary "UDP" "TCP" (has (toString .protocol) (list "quic" "coap" "coaps"))) "port" (int $port)) }}
{{-   end }}
{{- end }}
{{- range .Values.service.extraPorts }}
{{-   $ports = append $ports (dict "protocol" (.protocol | default "TCP") "port" (.targetPort | default .port)) }}
{{- end }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "linnet.name" . }}
  labels: {{- include "linnet.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "linnet.allSelector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports:
        - {protocol: TCP, port: 7401}
      from:
        - podSelector:
            matchLabels: {{- include "linnet.allSelector" . | nindent 14 }}
    {{- /* A rule without ports would open all. */}}
    {{- if $ports }}
    - ports: {{ toJson $ports }}
      {{- with .Values.networkPolicy.clientsFrom }}
      {{- /* The chart's Jobs check the nodes on a listener's port. */}}
      {{- $jobs := dict "app.kubernetes.io/name" "linnet-job" "app.kubernetes.io/instance" $.Release.Name }}
      from: {{ append . (dict "podSelector" (dict "matchLabels" $jobs)) | toJson }}
      {{- end }}
    {{- end }}
    {{- if (.Values.metrics).enabled }}
    - ports:
        - {protocol: TCP, port: {{ $config.admin.address | splitList ":" | last }}}
      {{- with .Values.networkPolicy.metricsFrom }}
      from: {{ toJson . }}
      {{- end }}
    {{- end }}
{{- end }}
