# Three copies of an application, each with its node, behind HAProxy on http://localhost:8000 (docs/operations/load-balancer.md):
#   HQL_SECRET_RAFT=$(openssl rand -hex 32) HQL_SECRET_API=$(openssl rand -hex 32) docker compose up --build
# With RUN_OPTIONS="--singleton site", one copy runs and the others stand by.
x-app: &app
  build: .
  restart: unless-stopped
  stop_grace_period: 60s
  command: >-
    /opt/hiqlite/bin/hiqlite run --db /tmp/app.db --no-functions --ready-addr [::]:8300 --program-port 8000
    --init "python3 /app/app.py /tmp/app.db migrate" --init-exclusive ${RUN_OPTIONS:-}
    -- python3 /app/app.py /tmp/app.db 8000
  environment: &environment
    HQL_DATA_DIR: /data
    HQL_NODES: "1 app1:8100 app1:8200,2 app2:8100 app2:8200,3 app3:8100 app3:8200"
    HQL_SECRET_RAFT: "${HQL_SECRET_RAFT:?16 random characters or more}"
    HQL_SECRET_API: "${HQL_SECRET_API:?16 random characters or more}"
    HQL_LISTEN_ADDR_RAFT: "[::]:8100"
    HQL_LISTEN_ADDR_API: "[::]:8200"
    HQL_TLS_AUTO_CERTIFICATES: "true"

services:
  app1:
    <<: *app
    environment: {<<: *environment, HQL_NODE_ID: "1"}
    volumes: ["app1:/data"]
  app2:
    <<: *app
    environment: {<<: *environment, HQL_NODE_ID: "2"}
    volumes: ["app2:/data"]
  app3:
    <<: *app
    environment: {<<: *environment, HQL_NODE_ID: "3"}
    volumes: ["app3:/data"]
  balancer:
    image: haproxy:3.2
    restart: unless-stopped
    command: haproxy -W -db -f /etc/haproxy/haproxy.cfg
    volumes: ["./haproxy.cfg:/etc/haproxy/haproxy.cfg:ro"]
    ports: ["127.0.0.1:8000:8000"]

volumes: {app1: {}, app2: {}, app3: {}}
