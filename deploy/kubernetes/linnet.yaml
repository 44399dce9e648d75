# kubectl apply -f deploy/kubernetes/linnet.yaml
#
# A single broker with its data on a volume. Until you add a user with "linnet users add",
# it accepts only clients in its own pod; see docs/scale/cluster-operations.md. The broker's settings
# are environment variables in the ConfigMap.
apiVersion: v1
kind: ConfigMap
metadata:
  name: linnet
  labels:
    app.kubernetes.io/name: linnet
data:
  LINNET_LOG_LEVEL: info
---
apiVersion: v1
kind: Service
metadata:
  name: linnet
  labels:
    app.kubernetes.io/name: linnet
spec:
  selector:
    app.kubernetes.io/name: linnet
  ports:
    - name: mqtt
      port: 1883
      targetPort: mqtt
    - name: websocket
      port: 8083
      targetPort: websocket
---
apiVersion: v1
kind: Service
metadata:
  name: linnet-headless
  labels:
    app.kubernetes.io/name: linnet
spec:
  clusterIP: None
  selector:
    app.kubernetes.io/name: linnet
  ports:
    - name: mqtt
      port: 1883
      targetPort: mqtt
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: linnet
  labels:
    app.kubernetes.io/name: linnet
spec:
  serviceName: linnet-headless
  replicas: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: linnet
  template:
    metadata:
      labels:
        app.kubernetes.io/name: linnet
    spec:
      terminationGracePeriodSeconds: 30
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: linnet
          image: ghcr.io/linnetmq/linnet:latest
          imagePullPolicy: IfNotPresent
          args: [serve, --log-level, $(LINNET_LOG_LEVEL), --shutdown-timeout, 20s]
          envFrom:
            - configMapRef:
                name: linnet
          env:
            # Commands and probes in the pod also use this variable to find the broker.
            - name: LINNET_DATA_DIR
              value: /data/linnet
          ports:
            - name: mqtt
              containerPort: 1883
            - name: websocket
              containerPort: 8083
          startupProbe:
            exec:
              command: [/usr/bin/linnet, healthcheck]
            periodSeconds: 2
            # Opening a large store on a slow disk can take minutes.
            failureThreshold: 300
            timeoutSeconds: 5
          readinessProbe:
            exec:
              command: [/usr/bin/linnet, healthcheck]
            periodSeconds: 5
            timeoutSeconds: 5
          livenessProbe:
            exec:
              command: [/usr/bin/linnet, healthcheck]
            periodSeconds: 20
            timeoutSeconds: 10
          resources:
            requests:
              cpu: 100m
              memory: 128Mi
            limits:
              memory: 1Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: data
              mountPath: /data
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 10Gi
