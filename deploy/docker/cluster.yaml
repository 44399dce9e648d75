# A three-node high-availability cluster on a single host, for evaluation:
#
#   docker compose -f cluster.yaml run --rm certificates
#   docker compose -f cluster.yaml up -d
#
# Clients can connect to port 1883, 1884 or 1885. To use three hosts, run one service
# on each, and set its address to a name that the other nodes can reach. See
# docs/cluster.md.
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

services:
  # Run once to generate the certificates that the nodes use to authenticate each other.
  certificates:
    <<: *machine
    profiles: [certificates]
    restart: "no"
    command: [certs, --dir, /data, --machine, "linnet-a,linnet-b,linnet-c"]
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

volumes:
  certificates: {}
  data-a: {}
  data-b: {}
  data-c: {}
