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

{{/* Edge pods must not match linnet.selector, which cannot be changed in an existing StatefulSet. */}}
{{- define "linnet.edgeSelector" -}}
app.kubernetes.io/name: linnet-edge
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{/* Selects both data nodes and edge nodes. */}}
{{- define "linnet.allSelector" -}}
linnet-node-of: {{ .Release.Name | quote }}
{{- end -}}

{{/* Non-empty with edge nodes. After --reuse-values from an earlier chart, .Values.edge is missing. */}}
{{- define "linnet.hasEdge" -}}
{{- if (.Values.edge).enabled }}yes{{ end -}}
{{- end -}}

{{/* The number of data nodes before this upgrade, or 0. */}}
{{- define "linnet.previousReplicas" -}}
{{- $name := include "linnet.name" . -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
{{- $recorded := dig "data" "replicas" 0 (lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-state" $name)) -}}
{{- dig "spec" "template" "metadata" "labels" "linnet-replicas" (dig "spec" "replicas" $recorded $set) $set -}}
{{- end -}}

{{/* Non-empty if the release was a cluster before this upgrade. */}}
{{- define "linnet.wasClustered" -}}
{{- range dig "spec" "template" "spec" "containers" list (lookup "apps/v1" "StatefulSet" .Release.Namespace (include "linnet.name" .)) -}}
{{-   range .env }}{{ if eq (toString .value) (include "linnet.address" $) }}yes{{ end }}{{ end -}}
{{- end -}}
{{- end -}}

{{/* Non-empty for a cluster. A single data node stays one without its edge nodes, because its data has been converted. */}}
{{- define "linnet.clustered" -}}
{{- if or (gt (int .Values.replicas) 1) (include "linnet.hasEdge" .) (include "linnet.wasClustered" .) }}yes{{ end -}}
{{- end -}}

{{/* A data node's cluster.address. */}}
{{- define "linnet.address" -}}
$(POD_NAME).{{ include "linnet.name" . }}-headless:7401
{{- end -}}

{{/* Non-empty if the chart generates the certificate of the edge nodes. */}}
{{- define "linnet.hasEdgeCA" -}}
{{- if and (include "linnet.hasEdge" .) (not .Values.cluster.existingSecret) }}yes{{ end -}}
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
{{- if include "linnet.hasEdge" . }}{{ $_ := set $config.cluster "allow_join" true }}{{ end -}}
{{- if include "linnet.hasEdgeCA" . }}{{ $_ := set $config.cluster "ca_file" "/edge/ca.crt" }}{{ end -}}
{{- if .Values.auth.acl }}{{ $_ := set $config.access "acl_file" "/config/acl" }}{{ end -}}
{{- if (.Values.metrics).enabled }}{{ $_ := set $config "admin" (dict "address" ":8081") }}{{ end -}}
{{- $config = mergeOverwrite $config (deepCopy .Values.config) -}}
{{- if (.Values.metrics).enabled -}}
{{-   $user := dict "name" "prometheus" "password_file" "/metrics/password" "scopes" (list "metrics") -}}
{{-   $_ := set $config.admin "users" (append ($config.admin.users | default list) $user) -}}
{{- end -}}
{{- toYaml $config -}}
{{- end -}}

{{/* edge.yaml. An edge node ignores the settings that only the leader needs. */}}
{{- define "linnet.edgeConfig" -}}
{{- $config := include "linnet.config" . | fromYaml -}}
{{- $join := list (printf "%s-headless:7401" (include "linnet.name" .)) -}}
{{- $_ := set $config "cluster" (dict "join" $join "ca_file" "/edge/ca.crt" "cert_file" "/edge/tls.crt" "key_file" "/edge/tls.key") -}}
{{- if .Values.auth.acl }}{{ $_ = unset $config.access "acl_file" }}{{ end -}}
{{- $_ = set $config "shutdown_timeout" (printf "%ds" (int .Values.edge.drainSeconds)) -}}
{{- toYaml $config -}}
{{- end -}}

{{/*
The URL of a cluster's readiness probe. The WebSocket listener does not respond on a node that cannot
reach a leader. /readyz also fails on all nodes while the store is full, which would keep clients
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

{{/*
The handler of that probe. /readyz follows config.admin, unless a listener has taken over port 8081. The API's certificate
is not valid for 127.0.0.1, so HTTPS is left to the kubelet, which does not verify it.
*/}}
{{- define "linnet.readinessProbe" -}}
{{- $url := include "linnet.readiness" . -}}
{{- $config := include "linnet.config" . | fromYaml -}}
{{- $usesAPI := hasSuffix "/readyz" $url -}}
{{- range $config.listeners }}{{ if hasSuffix ":8081" (toString .address) }}{{ $usesAPI = false }}{{ end }}{{ end -}}
{{- $address := dig "address" "" ($config.admin | default dict) | toString | replace "<nil>" "" | default "127.0.0.1:8081" -}}
{{- $port := regexFind `\d+$` $address -}}
{{- $tls := ($config.admin).tls | default dict -}}
{{- $https := or $tls.cert_file ($tls.acme).domains -}}
{{- $open := and (regexMatch `^(0\.0\.0\.0|\[::\])?:` $address) (ne (toString $tls.verify_client) "required") -}}
{{- if and $usesAPI (or (not $port) (and $https (not $open))) -}}
{{-   fail "the readiness probe cannot reach the management API; add a ws listener without proxy_protocol to config.listeners, or set config.admin.address to :8081 and require no client certificate there" -}}
{{- else if and $usesAPI $https -}}
httpGet: {scheme: HTTPS, port: {{ $port }}, path: /readyz}
{{- else -}}
exec:
  command: [/usr/bin/linnet, healthcheck, {{ ternary (replace "8081" $port $url) $url $usesAPI | quote }}]
{{- end -}}
{{- end -}}

{{/* The files in /config of a data node. */}}
{{- define "linnet.files" -}}
linnet.yaml: {{ include "linnet.config" . | b64enc }}
{{- with .Values.auth.acl }}
acl: {{ b64enc . }}
{{- end }}
{{- end -}}

{{- define "linnet.edgeFiles" -}}
edge.yaml: {{ include "linnet.edgeConfig" . | b64enc }}
{{- end -}}

{{/* The name of a configuration Secret. Arguments: the context, and the template of its files. */}}
{{- define "linnet.configName" -}}
{{ include "linnet.name" (first .) }}-config-{{ include (last .) (first .) | sha256sum | trunc 10 }}
{{- end -}}

{{- define "linnet.latestConfigName" -}}
{{ include "linnet.name" (first .) }}-config-latest{{ if eq (last .) "linnet.edgeFiles" }}-edge{{ end }}
{{- end -}}

{{/* The settings that name files on a claim, which the Job for "config check" cannot mount while a broker is using it. */}}
{{- define "linnet.filesOnClaims" -}}
{{- $dirs := list "data" -}}
{{- range $volume := .Values.extraVolumes -}}
{{-   range $.Values.extraVolumeMounts -}}
{{-     if and (eq .name $volume.name) (hasKey $volume "persistentVolumeClaim") }}{{ $dirs = append $dirs (trimAll "/" .mountPath | regexQuoteMeta) }}{{ end -}}
{{-   end -}}
{{- end -}}
{{- $lines := omit (.Values.config | default dict) "log" | toYaml | splitList "\n" -}}
{{- range .Values.extraEnv }}{{ $lines = append $lines (printf "%s: %v" .name .value) }}{{ end -}}
{{- $input := printf `(?im)\w*(file|import|ca_directory|mosquitto_db|linnet_config): /?(%s)(/.*)?$` (join "|" $dirs) -}}
{{- regexFindAll $input (join "\n" $lines) -1 | join ", " -}}
{{- end -}}

{{/* A Job's pod cannot be changed, so its name has a hash of the pod. Arguments: the context, the purpose and the pod. */}}
{{- define "linnet.jobName" -}}
{{ include "linnet.name" (first .) | trunc 44 | trimSuffix "-" }}-{{ index . 1 }}-{{ last . | sha256sum | trunc 8 }}
{{- end -}}

{{/* Makes a generated Secret live as long as the volumes. */}}
{{- define "linnet.keep" -}}
argocd.argoproj.io/compare-options: IgnoreExtraneous
{{- if or (eq .Values.persistence.whenDeleted "Retain") .Values.persistence.existingClaim }}
helm.sh/resource-policy: keep
argocd.argoproj.io/sync-options: Prune=false,Delete=false
{{- else }}
argocd.argoproj.io/sync-options: Prune=false
{{- end }}
{{- end -}}

{{/* Non-empty unless the argument is false. After --reuse-values from an earlier chart, new values are missing. */}}
{{- define "linnet.on" -}}
{{- if ne (toString .) "false" }}yes{{ end -}}
{{- end -}}

{{/* The number of data nodes in the cluster, or 0 for a single broker. */}}
{{- define "linnet.clusterSize" -}}
{{- if include "linnet.clustered" . }}{{ .Values.replicas }}{{ else }}0{{ end -}}
{{- end -}}
