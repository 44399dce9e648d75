{{/* Short enough for the label that Kubernetes builds from a StatefulSet's name and a hash. */}}
{{- define "linnet.name" -}}
{{- ternary .Release.Name (printf "%s-linnet" .Release.Name) (contains "linnet" .Release.Name) | trunc 52 | trimSuffix "-" -}}
{{- end -}}

{{- define "linnet.selector" -}}
app.kubernetes.io/name: linnet
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "linnet.labels" -}}
{{ include "linnet.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end -}}

{{/* Non-empty for a cluster. */}}
{{- define "linnet.clustered" -}}
{{- if gt (int .Values.replicas) 1 }}yes{{ end -}}
{{- end -}}

{{/* The pods' DNS names, separated by spaces. */}}
{{- define "linnet.hosts" -}}
{{- $name := include "linnet.name" . -}}
{{- range $i := until (int .Values.replicas) }}{{ if $i }} {{ end }}{{ $name }}-{{ $i }}.{{ $name }}-headless{{ end -}}
{{- end -}}

{{/* linnet.yaml */}}
{{- define "linnet.config" -}}
{{- $listeners := list (dict "id" "mqtt" "address" ":1883") (dict "id" "websocket" "protocol" "ws" "address" ":8083") -}}
{{- if .Values.tls.existingSecret -}}
{{-   $tls := dict "cert_file" "/tls/tls.crt" "key_file" "/tls/tls.key" -}}
{{-   $listeners = append $listeners (dict "id" "tls" "protocol" "tls" "address" ":8883" "tls" $tls) -}}
{{-   $listeners = append $listeners (dict "id" "wss" "protocol" "wss" "address" ":8084" "tls" $tls) -}}
{{- end -}}
{{- $config := dict "listeners" $listeners "shutdown_timeout" "20s" "access" (dict "password_file" "/users/users") -}}
{{- if include "linnet.clustered" . -}}
{{-   $machines := list -}}
{{-   range splitList " " (include "linnet.hosts" .) }}{{ $machines = append $machines (printf "%s:7401" .) }}{{ end -}}
{{-   $_ := set $config "cluster" (dict "listen" ":7401" "machines" $machines "ca_file" "/machines/ca.crt" "cert_file" "/machines/tls.crt" "key_file" "/machines/tls.key") -}}
{{- end -}}
{{- mergeOverwrite $config (deepCopy .Values.config) | toYaml -}}
{{- end -}}

{{/*
The URL of a cluster's readiness probe. The WebSocket listener does not respond on a node that cannot
reach a leader. /readyz also fails on all three nodes while the store is full, which would keep clients
from draining it, so /readyz is used only if config.listeners has no suitable WebSocket listener.
*/}}
{{- define "linnet.readiness" -}}
{{- $url := "http://127.0.0.1:8081/readyz" -}}
{{- range (include "linnet.config" . | fromYaml).listeners -}}
{{-   if and (eq (toString .protocol) "ws") (regexMatch `^(0\.0\.0\.0|\[::\])?:\d+$` (toString .address)) (not .proxy_protocol) -}}
{{-     $url = printf "http://127.0.0.1:%s/healthz" (splitList ":" .address | last) -}}
{{-   end -}}
{{- end -}}
{{- $url -}}
{{- end -}}
