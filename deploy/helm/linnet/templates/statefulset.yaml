{{- $name := include "linnet.name" . }}
{{- $clustered := include "linnet.clustered" . }}
{{- $previous := int (include "linnet.previousReplicas" .) }}
{{- if gt $previous (int .Values.replicas) }}
{{- fail (printf "cannot reduce the number of data nodes; keep replicas=%d, for example with --reset-then-reuse-values" $previous) }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "linnet.labels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}-headless
  replicas: {{ .Values.replicas }}
  # A cluster bootstraps only when all nodes are running. This field cannot be changed when scaling from 1 to 3.
  podManagementPolicy: Parallel
  {{- if $clustered }}
  # During a rolling update, let each restarted node catch up before the next one is stopped.
  # Some Kubernetes releases ignore this with Parallel (kubernetes#119234). Clients may then
  # have to wait until the node has caught up.
  minReadySeconds: 30
  {{- end }}
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: {{ .Values.persistence.whenDeleted }}
    whenScaled: Retain
  selector:
    matchLabels: {{- include "linnet.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- merge (include "linnet.selector" . | fromYaml) (include "linnet.allSelector" . | fromYaml) .Values.podLabels | toYaml | nindent 8 }}
      annotations: {{- merge (dict "checksum/config" (include "linnet.config" . | sha256sum)) .Values.podAnnotations | toYaml | nindent 8 }}
    spec:
      terminationGracePeriodSeconds: 30
      {{- include "linnet.pod" . | nindent 6 }}
      {{- with .Values.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- if .Values.affinity }}
      affinity: {{- toYaml .Values.affinity | nindent 8 }}
      {{- else if $clustered }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{- include "linnet.selector" . | nindent 18 }}
      {{- end }}
      containers:
        - name: linnet
          {{- include "linnet.container" . | nindent 10 }}
          env:
            # Commands and probes in the pod also use this variable to find the broker.
            - {name: LINNET_DATA_DIR, value: /data/linnet}
            - {name: LINNET_CONFIG, value: /config/linnet.yaml}
            {{- if $clustered }}
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: LINNET_CLUSTER_ADDRESS
              value: {{ include "linnet.address" . }}
            {{- end }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - {name: machines, containerPort: 7401}
            {{- include "linnet.ports" . | nindent 12 }}
          startupProbe:
            exec:
              command: [/usr/bin/linnet, healthcheck]
            periodSeconds: 2
            # Opening a large store on a slow disk can take minutes.
            failureThreshold: 300
            timeoutSeconds: 5
          readinessProbe:
            exec:
              {{- if $clustered }}
              command: [/usr/bin/linnet, healthcheck, {{ include "linnet.readiness" . | quote }}]
              {{- else }}
              command: [/usr/bin/linnet, healthcheck]
              {{- end }}
            periodSeconds: 5
            timeoutSeconds: 5
          livenessProbe:
            exec:
              command: [/usr/bin/linnet, healthcheck]
            periodSeconds: 20
            timeoutSeconds: 10
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: users, mountPath: /users, readOnly: true}
            {{- if $clustered }}
            - {name: machines, mountPath: /machines, readOnly: true}
            {{- end }}
            {{- if include "linnet.hasEdgeCA" . }}
            - {name: edge, mountPath: /edge, readOnly: true}
            {{- end }}
            {{- include "linnet.mounts" . | nindent 12 }}
      volumes:
        - name: users
          secret:
            secretName: {{ .Values.auth.existingSecret | default (printf "%s-users" $name) }}
            defaultMode: 0440
            items:
              - {key: users, path: users}
        {{- if $clustered }}
        - name: machines
          secret:
            secretName: {{ .Values.cluster.existingSecret | default (printf "%s-machines" $name) }}
            defaultMode: 0440
        {{- end }}
        {{- if include "linnet.hasEdgeCA" . }}
        - name: edge
          secret:
            secretName: {{ $name }}-edge
            defaultMode: 0440
            items:
              - {key: ca.crt, path: ca.crt}
        {{- end }}
        {{- include "linnet.volumes" . | nindent 8 }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.persistence.size }}
