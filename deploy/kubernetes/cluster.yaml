# A three-node high-availability cluster. Each pod runs on a different Kubernetes node and
# has its own volume; see docs/scale/cluster.md. First, generate the node certificates:
#
#   linnet certs --dir machines --machine linnet-0.linnet-headless,linnet-1.linnet-headless,linnet-2.linnet-headless
#   mv machines/ca.key .   # store the CA key elsewhere
#   kubectl create secret generic linnet-machines --from-file machines
#   kubectl apply -f deploy/kubernetes/cluster.yaml
#
# Until you add a user with "linnet users add", each broker accepts only clients in its own
# pod; see docs/scale/cluster-operations.md. Settings shared by all nodes are environment variables in the
# ConfigMap.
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
  # The nodes must resolve each other before they can elect a leader.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: linnet
  ports:
    - name: machines
      port: 7401
      targetPort: machines
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: linnet
  labels:
    app.kubernetes.io/name: linnet
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: linnet
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: linnet
  labels:
    app.kubernetes.io/name: linnet
spec:
  serviceName: linnet-headless
  replicas: 3
  # The cluster bootstraps only when all nodes are running.
  podManagementPolicy: Parallel
  # During a rolling update, let each restarted node catch up before the next one is stopped.
  # Some Kubernetes releases ignore this (kubernetes#119234). Clients may then have to wait
  # until the node has caught up.
  minReadySeconds: 30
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
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: linnet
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
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: LINNET_CLUSTER_ADDRESS
              value: $(POD_NAME).linnet-headless:7401
            - name: LINNET_CLUSTER_LISTEN
              value: ":7401"
            - name: LINNET_CLUSTER_MACHINES
              value: linnet-0.linnet-headless:7401,linnet-1.linnet-headless:7401,linnet-2.linnet-headless:7401
            - name: LINNET_CLUSTER_CERT_FILE
              value: /machines/$(POD_NAME).linnet-headless.pem
            - name: LINNET_CLUSTER_KEY_FILE
              value: /machines/$(POD_NAME).linnet-headless.key
            - name: LINNET_CLUSTER_CA_FILE
              value: /machines/ca.pem
          ports:
            - name: machines
              containerPort: 7401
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
          # A node is not ready until it reaches a leader and counts toward the quorum.
          # /readyz would remove all three pods from the Service when the store is
          # full, which would keep clients from draining it.
          readinessProbe:
            exec:
              command: [/usr/bin/linnet, healthcheck, "http://127.0.0.1:8083/healthz"]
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
            - name: machines
              mountPath: /machines
              readOnly: true
      volumes:
        - name: machines
          secret:
            secretName: linnet-machines
            defaultMode: 0440
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 10Gi
