{{- if not .Values.auth.existingSecret }}
{{- $name := printf "%s-users" (include "linnet.name" .) }}
{{- $before := (lookup "v1" "Secret" .Release.Namespace $name).data | default dict }}
{{- $lines := "" }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{- include "linnet.labels" . | nindent 4 }}
  annotations: {{- include "linnet.keep" . | nindent 4 }}
data:
  {{- range $user, $given := .Values.auth.users }}
  {{- if kindIs "string" $given }}
  {{- $old := get $before (printf "password-%s" $user) | b64dec }}
  {{- $password := $given | default $old | default (randAlphaNum 24) }}
  {{- $line := htpasswd $user $password }}
  {{- /* Reuse the existing hash, because a new one would disconnect the user's clients. */}}
  {{- if eq $password $old }}
  {{-   range get $before "users" | b64dec | splitList "\n" }}{{ if hasPrefix (printf "%s:" $user) . }}{{ $line = . }}{{ end }}{{ end }}
  {{- end }}
  {{- $lines = printf "%s%s\n" $lines $line }}
  guard-{{ $user }}: {{ printf "this sync would replace a generated password; set auth.existingSecret=%s" $name | b64enc }}
  password-{{ $user }}: {{ $password | b64enc | quote }}
  {{- end }}
  {{- end }}
  {{- /* The broker ignores a file that has become empty, and would keep the removed users. */}}
  users: {{ $lines | default "# no users\n" | b64enc | quote }}
{{- end }}
