{{/* The checks that run while rendering. Where lookup is not available, those in checks.yaml take their place. */}}
{{- define "linnet.validate" -}}
{{- $name := include "linnet.name" . -}}
{{- $previous := int (include "linnet.previousReplicas" .) -}}
{{- if gt $previous (int .Values.replicas) -}}
{{-   fail (printf "cannot reduce the number of data nodes; keep replicas=%d, for example with --reset-then-reuse-values" $previous) -}}
{{- end -}}
{{- if and .Values.persistence.existingClaim (gt (int .Values.replicas) 1) -}}
{{-   fail "data nodes cannot share persistence.existingClaim; keep replicas=1, or restore a backup into a new release" -}}
{{- end -}}
{{- if and ((.Values.metrics).serviceMonitor).enabled (not (.Values.metrics).enabled) -}}
{{-   fail "metrics.serviceMonitor.enabled needs metrics.enabled" -}}
{{- end -}}

{{- /* An upgrade with --set forgets the earlier values, which would lock out all users of the database. */ -}}
{{- $installed := lookup "v1" "Secret" .Release.Namespace (include "linnet.latestConfigName" (list . "linnet.files")) -}}
{{- $hadDatabase := ((dig "data" "linnet.yaml" "" $installed | b64dec | fromYaml).access).user_database -}}
{{- if and $hadDatabase (kindIs "invalid" ((.Values.config).access).user_database) -}}
{{-   fail "this upgrade would turn off the user database; keep it with --reset-then-reuse-values, or set config.access.user_database=false" -}}
{{- end -}}

{{- /* Helm deletes a generated Secret that is no longer rendered, even if the values now name it as an existing one. */ -}}
{{- range $suffix, $existing := dict "users" .Values.auth.existingSecret "machines" .Values.cluster.existingSecret "edge" (and .Values.cluster.existingSecret (.Values.edge).existingSecret) -}}
{{-   if eq (toString $existing) (printf "%s-%s" $name $suffix) -}}
{{-     $secret := lookup "v1" "Secret" $.Release.Namespace $existing -}}
{{-     $annotations := dig "metadata" "annotations" dict $secret -}}
{{-     $generated := and (eq (get $annotations "meta.helm.sh/release-name") $.Release.Name) (eq (dig "metadata" "labels" "app.kubernetes.io/name" "" $secret) "linnet") -}}
{{-     if and $generated (ne (get $annotations "helm.sh/resource-policy") "keep") -}}
{{-       fail (printf "this upgrade would delete the generated Secret %s; first run: kubectl annotate secret %s helm.sh/resource-policy=keep --namespace %s" $existing $existing $.Release.Namespace) -}}
{{-     end -}}
{{-   end -}}
{{- end -}}

{{- $size := dig "data" "volume-size" .Values.persistence.size (lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-state" $name)) -}}
{{- if and (ne $size .Values.persistence.size) ((lookup "apps/v1" "StatefulSet" .Release.Namespace $name).spec).volumeClaimTemplates -}}
{{-   fail (printf "Kubernetes cannot resize the volumes of a StatefulSet; resize each PersistentVolumeClaim, run \"kubectl delete statefulset %s --cascade=orphan\", and upgrade again" $name) -}}
{{- end -}}

{{- /*
A rolling update starts with the last pod, and ignores unready pods with lower numbers (kubernetes#96218).
A cluster that has no quorum may be upgraded, because that may repair it.
*/ -}}
{{- if and (include "linnet.on" (.Values.checks).quorum) (not (.Values.maintenance).enabled) -}}
{{-   $ready := 0 -}}
{{-   $down := "" -}}
{{-   range $i := until $previous -}}
{{-     $pod := lookup "v1" "Pod" $.Release.Namespace (printf "%s-%d" $name $i) -}}
{{-     $up := false -}}
{{-     range dig "status" "conditions" list $pod -}}
{{-       if and (eq .type "Ready") (eq .status "True") (not $pod.metadata.deletionTimestamp) }}{{ $up = true }}{{ end -}}
{{-     end -}}
{{-     if $up }}{{ $ready = add1 $ready }}{{ else if lt (add1 $i) $previous }}{{ $down = printf "%s-%d" $name $i }}{{ end -}}
{{-   end -}}
{{-   if and $down (eq (int $ready) (int (add1 (div $previous 2)))) -}}
{{-     fail (printf "%s is not ready, so restarting another data node would lose the quorum; wait for it or repair it, or accept an outage with checks.quorum=false" $down) -}}
{{-   end -}}
{{- end -}}
{{- end -}}
