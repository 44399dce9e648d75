{{- /*
Jobs that must succeed before an upgrade or a rollback changes anything.

A rollback and "helm template" cannot use lookup, and the image has no shell. So each guard is a container whose
argument comes from the installed release: a URL that must respond, or the reason for a refusal, which fails as an
unknown command. If the release has no such key, the argument keeps a default that succeeds.
*/}}
{{- $name := include "linnet.name" . }}
{{- $state := printf "%s-state" $name }}
{{- $rollback := dict "cluster-size" (list "configMapKeyRef" $state (printf "guard-size-%s" (include "linnet.clusterSize" .))) }}
{{- if and (include "linnet.on" (.Values.checks).quorum) (not (.Values.maintenance).enabled) }}
{{-   range until (int (sub .Values.replicas 1)) }}
{{-     $_ := set $rollback (printf "quorum-%d" .) (list "configMapKeyRef" $state (printf "guard-node-%d" .)) }}
{{-   end }}
{{- end }}
{{- $generatesCA := and (include "linnet.clustered" .) (not .Values.cluster.existingSecret) }}
{{- $upgrade := dict }}
{{- if not (int (include "linnet.previousReplicas" .)) }}
{{-   $upgrade = deepCopy $rollback }}
{{-   if and (include "linnet.on" (.Values.checks).secrets) (not (lookup "v1" "Service" .Release.Namespace $name)) }}
{{-     if $generatesCA }}{{ $_ := set $upgrade "certificates" (list "secretKeyRef" (printf "%s-machines" $name) "guard") }}{{ end }}
{{-     range $user, $given := .Values.auth.users }}
{{-       if and (kindIs "string" $given) (not $given) (not $.Values.auth.existingSecret) }}
{{-         $_ := set $upgrade (printf "password-%d" (len $upgrade)) (list "secretKeyRef" (printf "%s-users" $name) (printf "guard-%s" $user)) }}
{{-       end }}
{{-     end }}
{{-   end }}
{{- end }}

{{- /* Marks the Secrets and ConfigMaps that a volume or a variable refers to as optional, in place. */}}
{{- define "linnet.makeOptional" -}}
{{- range pick . "secret" "configMap" "secretRef" "configMapRef" "secretKeyRef" "configMapKeyRef" }}{{ $_ := set . "optional" true }}{{ end }}
{{- range (.projected).sources }}{{ include "linnet.makeOptional" . }}{{ end }}
{{- with .valueFrom }}{{ include "linnet.makeOptional" . }}{{ end }}
{{- end }}

{{- define "linnet.checkPod" -}}
{{- $root := .root -}}
{{- $name := include "linnet.name" $root -}}
metadata: {{- include "linnet.jobMetadata" $root | nindent 2 }}
spec:
  restartPolicy: Never
  {{- include "linnet.pod" $root | nindent 2 }}
  {{- include "linnet.placement" $root | nindent 2 }}
  containers:
    {{- range $guard, $source := .guards }}
    - name: {{ $guard }}
      {{- include "linnet.container" $root | nindent 6 }}
      {{- include "linnet.jobResources" $root | nindent 6 }}
      {{- $isURL := hasPrefix "quorum-" $guard }}
      args: {{ ternary "[healthcheck, $(URL)]" "[$(REFUSAL)]" $isURL }}
      envFrom:
        - secretRef: {name: {{ $name }}-check}
      env:
        - name: {{ ternary "URL" "REFUSAL" $isURL }}
          valueFrom:
            {{ first $source }}: {name: {{ index $source 1 }}, key: {{ last $source }}, optional: true}
    {{- end }}
  {{- if .config }}
    {{- $container := include "linnet.commandContainer" (list $root 0) | fromYaml }}
    {{- /*
    Argo CD renders every sync as an installation, and runs this Job before the first one too, when the Secrets may not
    exist. So the pod starts without them, and only prints the help unless it finds an installed release.
    */}}
    {{- $mayBeFirst := not $root.Release.IsUpgrade }}
    {{- if $mayBeFirst }}
    {{-   $skip := dict "name" "CHECK_SKIP" "valueFrom" (dict "configMapKeyRef" (dict "name" (printf "%s-state" $name) "key" "skip-check")) }}
    {{-   $_ := set $container "env" (append $container.env $skip) }}
    {{-   range concat $container.env $container.envFrom }}{{ include "linnet.makeOptional" . }}{{ end }}
    {{-   $_ := set $container "envFrom" (prepend $container.envFrom (dict "prefix" "CHECK_" "secretRef" (dict "name" (printf "%s-check" $name)))) }}
    {{- end }}
    - name: config
      {{- toYaml $container | nindent 6 }}
      {{- include "linnet.jobResources" $root | nindent 6 }}
      args: [config, check{{ if $mayBeFirst }}, --help=$(CHECK_SKIP){{ end }}]
  volumes:
    - {name: data, emptyDir: {}}
    {{- /* Generated Secrets may not exist yet, and claims are in use by the broker. */}}
    {{- $generated := dict "users" (not $root.Values.auth.existingSecret) "machines" .generatesCA "edge" (include "linnet.hasEdgeCA" $root) }}
    {{- range include "linnet.dataVolumes" $root | fromYamlArray }}
    {{- if get $generated .name }}{{ $_ := set .secret "secretName" (printf "%s-check" $name) }}{{ end }}
    {{- if $mayBeFirst }}{{ include "linnet.makeOptional" . }}{{ end }}
    - {{ ternary (dict "name" .name "emptyDir" dict) . (hasKey . "persistentVolumeClaim") | toJson }}
    {{- end }}
  {{- end }}
{{- end }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-check
  labels: {{- include "linnet.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation
data:
  REFUSAL: {{ b64enc "version" }}
  URL: {{ b64enc "--help" }}
  SKIP: {{ b64enc "true" }}
  users: ""
  {{- if $generatesCA }}
  {{- /* No node trusts this certificate. */}}
  {{- $own := genSelfSignedCertWithKey "Linnet configuration check" nil (include "linnet.hosts" . | splitList " " | compact) 3650 (genPrivateKey "ecdsa") }}
  ca.crt: {{ b64enc $own.Cert }}
  tls.crt: {{ b64enc $own.Cert }}
  tls.key: {{ b64enc $own.Key }}
  {{- end }}
{{- range $event, $guards := dict "upgrade" $upgrade "rollback" $rollback }}
{{- $config := and (eq $event "upgrade") (include "linnet.on" ($.Values.checks).config) (not (include "linnet.filesOnClaims" $)) }}
{{- if or $guards $config }}
{{- $pod := include "linnet.checkPod" (dict "root" $ "guards" $guards "config" $config "generatesCA" $generatesCA) }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "linnet.jobName" (list $ $event $pod) }}
  labels: {{- include "linnet.labels" $ | nindent 4 }}
  annotations:
    helm.sh/hook: pre-{{ $event }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 600
  ttlSecondsAfterFinished: 3600
  template: {{- $pod | nindent 4 }}
{{- end }}
{{- end }}
