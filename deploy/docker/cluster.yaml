# A cluster of three data nodes and two edge nodes on a single host, for evaluation:
#
#   docker compose -f cluster.yaml run --rm certificates
#   docker compose -f cluster.yaml up -d
#   docker compose -f cluster.yaml exec linnet-a linnet cluster status --wait 1m
#
# Clients can connect to any port from 1883 to 1887. To use several hosts, run one service
# on each, and set a data node's address to a name that the other nodes can reach. See
# docs/scale/cluster.md.
#
# If the volume already has the certificates of the data nodes, replace the first command with:
#
#   docker compose -f cluster.yaml run --rm certificates certs --dir /data --edge edge
name: linnet-cluster

x-machine: &machine
  image: ghcr.io/linnetmq/linnet:${LINNET_VERSION:-latest}
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  stop_grace_period: 15s

x-cluster: &cluster
  # For evaluation only. The ports are published only on localhost.
  LINNET_ACCESS_ANONYMOUS: everybody
  LINNET_CLUSTER_MACHINES: linnet-a:7401,linnet-b:7401,linnet-c:7401
  LINNET_CLUSTER_CA_FILE: /certificates/ca.pem
  LINNET_CLUSTER_ALLOW_JOIN: "true"

# Edge nodes store nothing, and share one certificate.
x-edge: &edge
  <<: *machine
  environment:
    LINNET_CLUSTER_JOIN: linnet-a:7401,linnet-b:7401,linnet-c:7401
    LINNET_CLUSTER_CA_FILE: /certificates/ca.pem
    LINNET_CLUSTER_CERT_FILE: /certificates/edge.pem
    LINNET_CLUSTER_KEY_FILE: /certificates/edge.key
  volumes:
    - certificates:/certificates:ro

services:
  # Run once to generate the certificates that the nodes use to authenticate each other.
  certificates:
    <<: *machine
    profiles: [certificates]
    restart: "no"
    command: [certs, --dir, /data, --machine, "linnet-a,linnet-b,linnet-c", --edge, edge]
    volumes:
      - certificates:/data

  linnet-a:
    <<: *machine
    ports: ["127.0.0.1:1883:1883"]
    environment:
      <<: *cluster
      LINNET_CLUSTER_ADDRESS: linnet-a:7401
      LINNET_CLUSTER_CERT_FILE: /certificates/linnet-a.pem
      LINNET_CLUSTER_KEY_FILE: /certificates/linnet-a.key
    volumes:
      - data-a:/data
      - certificates:/certificates:ro

  linnet-b:
    <<: *machine
    ports: ["127.0.0.1:1884:1883"]
    environment:
      <<: *cluster
      LINNET_CLUSTER_ADDRESS: linnet-b:7401
      LINNET_CLUSTER_CERT_FILE: /certificates/linnet-b.pem
      LINNET_CLUSTER_KEY_FILE: /certificates/linnet-b.key
    volumes:
      - data-b:/data
      - certificates:/certificates:ro

  linnet-c:
    <<: *machine
    ports: ["127.0.0.1:1885:1883"]
    environment:
      <<: *cluster
      LINNET_CLUSTER_ADDRESS: linnet-c:7401
      LINNET_CLUSTER_CERT_FILE: /certificates/linnet-c.pem
      LINNET_CLUSTER_KEY_FILE: /certificates/linnet-c.key
    volumes:
      - data-c:/data
      - certificates:/certificates:ro

  edge-1:
    <<: *edge
    hostname: edge-1
    ports: ["127.0.0.1:1886:1883"]

  edge-2:
    <<: *edge
    hostname: edge-2
    ports: ["127.0.0.1:1887:1883"]

volumes:
  certificates: {}
  data-a: {}
  data-b: {}
  data-c: {}
