# The number of data nodes: 1 for a single broker, or 3 or 5 for a cluster that tolerates the loss of one or two.
replicas: 1

image:
  repository: ghcr.io/linnetmq/linnet
  # Default: the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

auth:
  # Usernames and passwords. An empty password is generated and preserved across upgrades. null removes a user.
  users:
    linnet: ""
  # Alternative to users: a Secret whose "users" key contains a password file created by "linnet passwd".
  existingSecret: ""

tls:
  # A Secret with tls.crt and tls.key. Enables TLS on port 8883, and WebSocket over TLS on port 8084.
  existingSecret: ""

cluster:
  # Replaces the generated node certificates, which are valid for ten years: a Secret with ca.crt, tls.crt and
  # tls.key. The certificate must allow server and client authentication, and list POD.RELEASE-headless for every pod.
  existingSecret: ""

# Edge nodes serve clients and store nothing. Enabling them restarts the data nodes.
edge:
  enabled: false
  # Ignored with autoscaling.
  replicas: 2
  autoscaling:
    # Requires the Kubernetes metrics server.
    enabled: false
    minReplicas: 2
    maxReplicas: 8
    # Relative to resources.requests.cpu below.
    targetCPUUtilizationPercentage: 70
  # A stopping pod disconnects its clients gradually within this time.
  drainSeconds: 60
  # Required with cluster.existingSecret: a Secret with the same ca.crt, and with tls.crt and tls.key from
  # "linnet certs --edge".
  existingSecret: ""
  resources:
    requests:
      cpu: 500m
      memory: 128Mi
    limits:
      memory: 1Gi
  # Default: the top-level values.
  nodeSelector: {}
  tolerations: []
  # The top-level affinity does not apply to edge nodes.
  affinity: {}

# Settings for linnet.yaml, merged over those that the chart generates. A change restarts the pods.
# "listeners" replaces the chart's list. In a cluster, include a ws listener without proxy_protocol for the
# readiness probe. Otherwise, all pods are removed from the Service when the store is full.
config: {}

service:
  type: ClusterIP
  annotations: {}
  # For NodePort and LoadBalancer. With Local, a single broker sees the clients' IP addresses.
  externalTrafficPolicy: ""
  # Ports for listeners that you add in config, such as {name: admin, port: 8081}.
  extraPorts: []
  # Send new clients only to edge nodes, which relieves the leader. Set this once they are ready.
  edgeOnly: false

persistence:
  size: 10Gi
  # Default: the default storage class.
  storageClass: ""
  # With Delete, "helm uninstall" also deletes the data.
  whenDeleted: Retain

# The broker detects its memory limit and adjusts garbage collection to it.
resources:
  requests:
    cpu: 100m
    memory: 128Mi
  limits:
    memory: 1Gi

# These values are passed to the pods unchanged.
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
podAnnotations: {}
podLabels: {}
nodeSelector: {}
tolerations: []
# If empty, the data nodes of a cluster are scheduled on different Kubernetes nodes.
affinity: {}
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
