{{- /*
New pods are not ready until the first one has joined them, and Kubernetes does not update that one until they are
ready. This Job restarts it. It is not a hook, because "helm upgrade --wait" runs those only once all pods are ready.
Without lookup, every cluster gets the Job, which does nothing unless the first pod ran alone.
*/}}
{{- define "linnet.growthPod" -}}
{{- $name := include "linnet.name" . -}}
{{- $image := (.Values.growth).image | default "registry.k8s.io/kubectl:v1.34.3" -}}
metadata: {{- include "linnet.jobMetadata" . | nindent 2 }}
spec:
  restartPolicy: Never
  serviceAccountName: {{ $name }}-growth
  {{- include "linnet.podBase" . | nindent 2 }}
  {{- include "linnet.placement" . | nindent 2 }}
  # The broker keeps serving for as long as the new pods cannot start.
  initContainers:
    - name: wait
      image: {{ quote $image }}
      {{- include "linnet.restricted" . | nindent 6 }}
      {{- include "linnet.jobResources" . | nindent 6 }}
      args:
        - wait
        - --for=jsonpath={.status.containerStatuses[?(@.name=="linnet")].started}=true
        - --timeout=24h
        {{- range until (int .Values.replicas) | rest }}
        - pod/{{ $name }}-{{ . }}
        {{- end }}
  containers:
    - name: restart
      image: {{ quote $image }}
      {{- include "linnet.restricted" . | nindent 6 }}
      {{- include "linnet.jobResources" . | nindent 6 }}
      args:
        - delete
        - pod
        - --wait=false
        - --field-selector=metadata.name={{ $name }}-0
        - --selector=linnet-replicas=1
{{- end }}

{{- $name := include "linnet.name" . }}
{{- $previous := int (include "linnet.previousReplicas" .) }}
{{- $unknown := not (or $previous (lookup "v1" "ConfigMap" .Release.Namespace "kube-root-ca.crt")) }}
{{- /* Helm may be about to create the namespace. Whoever may read a namespace that does not exist may read all. */}}
{{- if $unknown }}{{ $unknown = not (lookup "v1" "ConfigMap" "default" "kube-root-ca.crt") }}{{ end }}
{{- $alone := eq (dig "metadata" "labels" "linnet-replicas" "" (lookup "v1" "Pod" .Release.Namespace (printf "%s-0" $name))) "1" }}
{{- if and (gt (int .Values.replicas) 1) (or (eq $previous 1) $alone $unknown) (include "linnet.on" (.Values.growth).enabled) (not (.Values.maintenance).enabled) }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}-growth
  labels: {{- include "linnet.labels" . | nindent 4 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}-growth
  labels: {{- include "linnet.labels" . | nindent 4 }}
rules:
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list, watch]
    resourceNames:
      {{- range until (int .Values.replicas) }}
      - {{ $name }}-{{ . }}
      {{- end }}
  - {apiGroups: [""], resources: [pods], verbs: [delete], resourceNames: [{{ $name }}-0]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}-growth
  labels: {{- include "linnet.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-growth}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}-growth, namespace: {{ quote .Release.Namespace }}}
---
{{- $pod := include "linnet.growthPod" . }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "linnet.jobName" (list . "growth" (print $pod .Release.Revision)) }}
  labels: {{- include "linnet.labels" . | nindent 4 }}
spec:
  template: {{- $pod | nindent 4 }}
{{- end }}
