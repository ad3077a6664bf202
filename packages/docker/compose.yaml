# Three nodes on one machine: HQL_SECRET_RAFT=$(openssl rand -hex 32) HQL_SECRET_API=$(openssl rand -hex 32) docker compose up
x-node: &node
  image: hiqlite
  restart: unless-stopped
  stop_grace_period: 60s
  environment: &environment
    HQL_NODES: "1 node1:8100 node1:8200,2 node2:8100 node2:8200,3 node3:8100 node3:8200"
    HQL_SECRET_RAFT: "${HQL_SECRET_RAFT:?16 random characters or more}"
    HQL_SECRET_API: "${HQL_SECRET_API:?16 random characters or more}"
    HQL_LISTEN_ADDR_RAFT: "[::]:8100"
    HQL_LISTEN_ADDR_API: "[::]:8200"

services:
  node1:
    <<: *node
    environment: {<<: *environment, HQL_NODE_ID: "1"}
    volumes: ["node1:/data"]
    ports: ["8200:8200"]
  node2:
    <<: *node
    environment: {<<: *environment, HQL_NODE_ID: "2"}
    volumes: ["node2:/data"]
    ports: ["8201:8200"]
  node3:
    <<: *node
    environment: {<<: *environment, HQL_NODE_ID: "3"}
    volumes: ["node3:/data"]
    ports: ["8202:8200"]

volumes: {node1: {}, node2: {}, node3: {}}
