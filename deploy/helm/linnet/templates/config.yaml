{{- /*
Each configuration has its own Secret, so that a pod keeps its revision. As a hook, the Secret exists in time
for the checks, and is not deleted by the next upgrade while pods still use it. An ordinary Secret with the latest
configuration takes its place after --no-hooks; see linnet.configVolume.
*/}}
{{- $templates := list "linnet.files" }}
{{- if include "linnet.hasEdge" . }}{{ $templates = append $templates "linnet.edgeFiles" }}{{ end }}
{{- range $templates }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "linnet.configName" (list $ .) }}
  labels: {{- include "linnet.labels" $ | nindent 4 }}
    app.kubernetes.io/component: config
  annotations:
    helm.sh/hook: pre-install,pre-upgrade,pre-rollback
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation
data: {{- include . $ | nindent 2 }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "linnet.latestConfigName" (list $ .) }}
  labels: {{- include "linnet.labels" $ | nindent 4 }}
data: {{- include . $ | nindent 2 }}
{{- end }}
