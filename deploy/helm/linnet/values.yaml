# The number of data nodes: 1 for a single broker, or 3 or 5 for a cluster that tolerates the loss of one or two.
replicas: 1

image:
  repository: ghcr.io/linnetmq/linnet
  # Default: the chart's appVersion.
  tag: ""
  # Pins the image, as sha256:HEX.
  digest: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

auth:
  # Usernames and passwords. An empty password is generated and preserved across upgrades. false removes a user.
  users:
    linnet: ""
  # Alternative to users: a Secret whose "users" key contains a password file created by "linnet passwd".
  existingSecret: ""
  # The contents of an ACL file. A change restarts the data nodes.
  acl: ""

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

# Settings for linnet.yaml, merged over those that the chart generates, and stored in a Secret. A change restarts the pods.
# "listeners" replaces the chart's list. In a cluster, include a ws listener without proxy_protocol for the
# readiness probe. Otherwise, all pods are removed from the Service when the store is full.
config: {}

service:
  type: ClusterIP
  annotations: {}
  # For NodePort and LoadBalancer. With Local, a single broker sees the clients' IP addresses.
  externalTrafficPolicy: ""
  loadBalancerSourceRanges: []
  loadBalancerClass: ""
  # Ports for listeners that you add in config, such as {name: admin, port: 8081}.
  extraPorts: []
  # Send new clients only to edge nodes, which relieves the leader. Set this once they are ready.
  edgeOnly: false

persistence:
  size: 10Gi
  # Default: the default storage class.
  storageClass: ""
  # With Delete, "helm uninstall" also deletes the data and the generated passwords and certificates.
  whenDeleted: Retain
  # A PersistentVolumeClaim to use instead. Only for a new release with one data node.
  existingClaim: ""

metrics:
  # Opens the management API, which requires a login, to other pods, and adds the Service RELEASE-metrics.
  enabled: false
  # Required: a Secret with the keys username, which must be "prometheus", and password. This user can only read metrics.
  existingSecret: ""
  serviceMonitor:
    # Requires the Prometheus Operator.
    enabled: false
    labels: {}
    interval: 30s
    # For config.admin.tls.
    tlsConfig: {}

networkPolicy:
  # Opens only the ports of the listeners, of service.extraPorts and of metrics, and the cluster port to this release's nodes.
  enabled: false
  # Who may reach the first two, and who the metrics, as the "from" lists of a NetworkPolicy. Default: everybody.
  clientsFrom: []
  metricsFrom: []

# An upgrade fails before any pod changes if one of these checks fails.
checks:
  # The new image accepts the new configuration.
  config: true
  # No data node is down while another one would restart.
  quorum: true
  # A tool that only renders the chart does not replace generated passwords and certificates.
  secrets: true

growth:
  # When replicas grows from 1, a Job restarts the first pod. It has a Role that allows it to delete that pod.
  enabled: true
  image: registry.k8s.io/kubectl:v1.34.3

maintenance:
  # Stops all data nodes, and starts the pod RELEASE-maintenance for commands that need a stopped broker.
  enabled: false
  # The data node whose volume and settings that pod has.
  node: 0

# In a cluster, how long a restarted data node must be ready before the next one restarts.
minReadySeconds: 30

# The broker detects its memory limit and adjusts garbage collection to it.
resources:
  requests:
    cpu: 100m
    memory: 128Mi
  limits:
    memory: 1Gi

# These values are passed to the pods unchanged.
serviceAccountName: ""
priorityClassName: ""
extraEnv: []
extraEnvFrom: []
extraVolumes: []
extraVolumeMounts: []
podAnnotations: {}
podLabels: {}
nodeSelector: {}
tolerations: []
# For the data nodes.
topologySpreadConstraints: []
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
