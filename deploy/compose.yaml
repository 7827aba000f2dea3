# Three replicas, each with its own NATS server, two data planes and two workers. This single-host setup shows how the parts
# fit together. It survives the loss of a container, but not of the host.
#
#   npx baton generate compose     once: writes files and secrets to .baton/compose
#   docker compose -f deploy/compose.yaml build
#   docker compose -f deploy/compose.yaml --profile bootstrap up bootstrap-r1 bootstrap-r2 bootstrap-r3     once
#   docker compose -f deploy/compose.yaml up -d
#   export BATON_TOKEN=$(cat .baton/compose/api-token) BATON_CERTS=.baton/compose/clients/operator
#   npx baton --server 127.0.0.1:7101 status
#
# Certificates are mounted as directories, so that containers see renewals. Without TLS the directories are empty: omit BATON_CERTS.
# compose.jails.yaml isolates functions.
#
# Never bootstrap a replica of a running cluster. If a replica lost its volume, just start it: it rejoins as a non-voter and
# becomes a voter again once it has caught up.
name: baton

x-hardened: &hardened
  read_only: true
  tmpfs: ['/tmp']
  cap_drop: [ALL]
  security_opt: ['no-new-privileges:true']

x-baton: &baton
  <<: *hardened
  image: baton:0.5.0
  restart: unless-stopped
  # Time for a leader to transfer leadership, a data plane to finish its requests, and a worker to drain its sandboxes.
  stop_grace_period: 30s

x-nats: &nats
  <<: *hardened
  image: nats:2.15.0-alpine3.22
  command: [sh, /opt/baton/run-nats.sh, --config, /etc/nats/nats-server.conf]
  restart: unless-stopped
  stop_grace_period: 30s

x-control-plane: &control-plane
  <<: *baton
  command: [control-plane, --config, /etc/baton/control-plane.json]
  environment: { NODE_OPTIONS: --max-semi-space-size=32 }
  healthcheck:
    test:
      - CMD
      - node
      - -e
      - >-
        (fs.existsSync('/etc/baton/tls/control-plane/tls.crt') ? https : http).get(
        { host: '127.0.0.1', port: 7200, path: '/readyz', rejectUnauthorized: false },
        (answer) => process.exit(answer.statusCode === 200 ? 0 : 1))
    interval: 5s
    timeout: 3s
    retries: 3
    start_period: 15s

x-data-plane: &data-plane
  <<: *baton
  command: [data-plane, --config, /etc/baton/data-plane.json]
  # A stop waits for running asynchronous calls, for up to callGraceMs.
  stop_grace_period: 61m
  networks: { default: { aliases: [functions] } }
  environment: { NODE_OPTIONS: --max-semi-space-size=32 }
  healthcheck:
    test:
      - CMD
      - node
      - -e
      - >-
        (fs.existsSync('/etc/baton/tls/data-plane/tls.crt') ? https : http).get(
        { host: '127.0.0.1', port: 8080, path: '/readyz', rejectUnauthorized: false },
        (answer) => process.exit(answer.statusCode === 200 ? 0 : 1))
    interval: 5s
    timeout: 3s
    retries: 3
    start_period: 15s

x-worker: &worker
  <<: *baton
  command: [worker, --config, /etc/baton/worker.json]
  # A stop waits for running asynchronous calls, for up to an hour.
  stop_grace_period: 61m
  # The capacity in the worker's configuration, plus headroom for the worker itself.
  cpus: 2
  mem_limit: 4g
  pids_limit: 4096

x-bootstrap: &bootstrap
  <<: *baton
  profiles: [bootstrap]
  restart: 'no'

services:
  n1:
    <<: *nats
    secrets: [{ source: n1, target: /etc/nats/nats-server.conf }]
    volumes:
      - ./run-nats.sh:/opt/baton/run-nats.sh:ro
      - n1:/var/lib/baton
      - ${BATON_FILES:-../.baton/compose}/tls/n1:/etc/baton/tls/nats:ro
  n2:
    <<: *nats
    secrets: [{ source: n2, target: /etc/nats/nats-server.conf }]
    volumes:
      - ./run-nats.sh:/opt/baton/run-nats.sh:ro
      - n2:/var/lib/baton
      - ${BATON_FILES:-../.baton/compose}/tls/n2:/etc/baton/tls/nats:ro
  n3:
    <<: *nats
    secrets: [{ source: n3, target: /etc/nats/nats-server.conf }]
    volumes:
      - ./run-nats.sh:/opt/baton/run-nats.sh:ro
      - n3:/var/lib/baton
      - ${BATON_FILES:-../.baton/compose}/tls/n3:/etc/baton/tls/nats:ro

  r1:
    <<: *control-plane
    build: { context: .., dockerfile: deploy/Containerfile }
    depends_on: [n1]
    secrets: [{ source: r1, target: /etc/baton/control-plane.json }]
    volumes:
      - r1:/var/lib/baton
      - ${BATON_FILES:-../.baton/compose}/tls/r1:/etc/baton/tls/control-plane:ro
      - ${BATON_FILES:-../.baton/compose}/keys:/etc/baton/keys:ro
    ports: ['127.0.0.1:7101:7100', '127.0.0.1:7201:7200']
  r2:
    <<: *control-plane
    depends_on: [n2]
    secrets: [{ source: r2, target: /etc/baton/control-plane.json }]
    volumes:
      - r2:/var/lib/baton
      - ${BATON_FILES:-../.baton/compose}/tls/r2:/etc/baton/tls/control-plane:ro
      - ${BATON_FILES:-../.baton/compose}/keys:/etc/baton/keys:ro
    ports: ['127.0.0.1:7102:7100', '127.0.0.1:7202:7200']
  r3:
    <<: *control-plane
    depends_on: [n3]
    secrets: [{ source: r3, target: /etc/baton/control-plane.json }]
    volumes:
      - r3:/var/lib/baton
      - ${BATON_FILES:-../.baton/compose}/tls/r3:/etc/baton/tls/control-plane:ro
      - ${BATON_FILES:-../.baton/compose}/keys:/etc/baton/keys:ro
    ports: ['127.0.0.1:7103:7100', '127.0.0.1:7203:7200']

  dp1:
    <<: *data-plane
    secrets: [{ source: dp1, target: /etc/baton/data-plane.json }]
    volumes: ['dp1:/var/lib/baton', '${BATON_FILES:-../.baton/compose}/tls/dp1:/etc/baton/tls/data-plane:ro']
    ports: ['127.0.0.1:8081:8080']
  dp2:
    <<: *data-plane
    secrets: [{ source: dp2, target: /etc/baton/data-plane.json }]
    volumes: ['dp2:/var/lib/baton', '${BATON_FILES:-../.baton/compose}/tls/dp2:/etc/baton/tls/data-plane:ro']
    ports: ['127.0.0.1:8082:8080']

  w1:
    <<: *worker
    secrets: [{ source: w1, target: /etc/baton/worker.json }]
    volumes: ['w1:/var/lib/baton', '${BATON_FILES:-../.baton/compose}/tls/w1:/etc/baton/tls/worker:ro']
  w2:
    <<: *worker
    secrets: [{ source: w2, target: /etc/baton/worker.json }]
    volumes: ['w2:/var/lib/baton', '${BATON_FILES:-../.baton/compose}/tls/w2:/etc/baton/tls/worker:ro']

  bootstrap-r1:
    <<: *bootstrap
    command: [bootstrap, --replica, r1, --config, /etc/baton/control-plane.json]
    secrets: [{ source: r1, target: /etc/baton/control-plane.json }]
    volumes: ['r1:/var/lib/baton']
  bootstrap-r2:
    <<: *bootstrap
    command: [bootstrap, --replica, r2, --config, /etc/baton/control-plane.json]
    secrets: [{ source: r2, target: /etc/baton/control-plane.json }]
    volumes: ['r2:/var/lib/baton']
  bootstrap-r3:
    <<: *bootstrap
    command: [bootstrap, --replica, r3, --config, /etc/baton/control-plane.json]
    secrets: [{ source: r3, target: /etc/baton/control-plane.json }]
    volumes: ['r3:/var/lib/baton']

volumes:
  n1:
  n2:
  n3:
  r1:
  r2:
  r3:
  dp1:
  dp2:
  w1:
  w2:

secrets:
  n1: { file: '${BATON_FILES:-../.baton/compose}/n1.conf' }
  n2: { file: '${BATON_FILES:-../.baton/compose}/n2.conf' }
  n3: { file: '${BATON_FILES:-../.baton/compose}/n3.conf' }
  r1: { file: '${BATON_FILES:-../.baton/compose}/r1.json' }
  r2: { file: '${BATON_FILES:-../.baton/compose}/r2.json' }
  r3: { file: '${BATON_FILES:-../.baton/compose}/r3.json' }
  dp1: { file: '${BATON_FILES:-../.baton/compose}/dp1.json' }
  dp2: { file: '${BATON_FILES:-../.baton/compose}/dp2.json' }
  w1: { file: '${BATON_FILES:-../.baton/compose}/w1.json' }
  w2: { file: '${BATON_FILES:-../.baton/compose}/w2.json' }
