# A three-node cluster on one host. In a fresh clone, run `npm ci && npm run release -- deb`, then
# `docker compose -f compose-cluster.yaml up`. Clients connect to ports 1883, 1884 and 1885 without a password.
# Each node runs its own etcd member, so the cluster tolerates the loss of any one container.
# A new image keeps the cluster's etcd version. Once all nodes run that image, upgrade etcd with
# `docker compose -f compose-cluster.yaml exec akasa-1 akasa cluster upgrade-etcd --config /etc/akasa/akasa.yaml`.
# For a multi-host cluster, see docs/guide/cluster.md.
x-node: &node
  image: akasa
  build: { context: ../.., dockerfile: packaging/container/Dockerfile }
  # Use the local image if it exists, otherwise build it. Never pull from a registry.
  pull_policy: never
  # A node moves its clients to the other nodes before it exits.
  stop_grace_period: 30s
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

# Not an inline `configs` file: Compose cannot add those to a container with a read-only file system.
x-cluster: &cluster
  AKASA_AUTH_ENABLE: "false"
  AKASA_DURABILITY: quorum
  AKASA_CLUSTER_NODES: "akasa-1:7883,akasa-2:7883,akasa-3:7883"
  AKASA_CLUSTER_TRUSTED_NETWORK: "true"

services:
  akasa-1:
    <<: *node
    environment:
      <<: *cluster
      AKASA_CLUSTER_NODE: "akasa-1:7883"
      AKASA_CLUSTER_SERVER_REFERENCE: "127.0.0.1:1883"
    ports: ["127.0.0.1:1883:1883"]
    volumes: ["data-1:/var/lib/akasa"]
  akasa-2:
    <<: *node
    environment:
      <<: *cluster
      AKASA_CLUSTER_NODE: "akasa-2:7883"
      AKASA_CLUSTER_SERVER_REFERENCE: "127.0.0.1:1884"
    ports: ["127.0.0.1:1884:1883"]
    volumes: ["data-2:/var/lib/akasa"]
  akasa-3:
    <<: *node
    environment:
      <<: *cluster
      AKASA_CLUSTER_NODE: "akasa-3:7883"
      AKASA_CLUSTER_SERVER_REFERENCE: "127.0.0.1:1885"
    ports: ["127.0.0.1:1885:1883"]
    volumes: ["data-3:/var/lib/akasa"]

volumes:
  data-1:
  data-2:
  data-3:
