# A cluster of three nodes in containers on one machine: for trying it, and as a pattern. For nodes that are to survive the loss
# of a machine, run each on a machine of its own (docs/cluster.md). If all three containers stop at once, as at a reboot of
# this machine, the cluster is lost: `ticketing cluster refound` makes the next one.
#
# From this folder, once:
#
#   docker build -f Dockerfile -t ticketing ..
#   mkdir secrets && chmod 700 secrets
#   docker run --rm ticketing gen-token > secrets/token
#   docker run --rm ticketing gen-token > secrets/cluster-secret
#   chmod 644 secrets/*        # user 65532 of the containers reads them; nobody else gets into the folder
#
# To make the cluster, within the 15 minutes that the credential is good for:
#
#   docker run --rm -v ./secrets/cluster-secret:/secret:ro -e TICKETING_CLUSTER_SECRET_FILE=/secret ticketing \
#     cluster init --seat 1=node1:5325 --seat 2=node2:5325 --seat 3=node3:5325 > secrets/bootstrap
#   chmod 644 secrets/bootstrap
#   docker compose up -d
#   docker compose run --rm client lock order-1234 -- /ticketing version
#   docker compose run --rm client cluster status
#
# The credential is spent then; its file has to stay only because compose looks for it. A container that was killed is started
# again and takes its seat anew.
#
# To end the cluster for good (without the first line each container waits for the others to come back):
#
#   docker compose run --rm client cluster can-stop --all
#   docker compose down
name: ticketing

x-node: &node
  image: ticketing
  restart: on-failure
  stop_grace_period: 20m # a node stops when the others can do without it
  secrets: [token, cluster-secret, bootstrap]

x-environment: &environment
  TICKETING_LISTEN: 0.0.0.0:5225
  TICKETING_PEER_LISTEN: 0.0.0.0:5325
  TICKETING_PEERS: node1:5325,node2:5325,node3:5325
  TICKETING_TOKEN_FILE: /run/secrets/token
  TICKETING_CLUSTER_SECRET_FILE: /run/secrets/cluster-secret
  TICKETING_BOOTSTRAP_FILE: /run/secrets/bootstrap

services:
  node1:
    <<: *node
    environment: { <<: *environment, TICKETING_SEAT: 1, TICKETING_ADVERTISE: node1:5225 }
    volumes: [state1:/state]
  node2:
    <<: *node
    environment: { <<: *environment, TICKETING_SEAT: 2, TICKETING_ADVERTISE: node2:5225 }
    volumes: [state2:/state]
  node3:
    <<: *node
    environment: { <<: *environment, TICKETING_SEAT: 3, TICKETING_ADVERTISE: node3:5225 }
    volumes: [state3:/state]

  # The commands, in the network of the nodes: docker compose run --rm client ...
  client:
    image: ticketing
    profiles: [client]
    healthcheck: { disable: true }
    secrets: [token, cluster-secret]
    environment:
      TICKETING_ADDRS: node1:5225,node2:5225,node3:5225
      TICKETING_PEERS: node1:5325,node2:5325,node3:5325
      TICKETING_TOKEN_FILE: /run/secrets/token
      TICKETING_CLUSTER_SECRET_FILE: /run/secrets/cluster-secret

volumes: { state1: , state2: , state3: }

secrets:
  token: { file: ./secrets/token }
  cluster-secret: { file: ./secrets/cluster-secret }
  bootstrap: { file: ./secrets/bootstrap }
