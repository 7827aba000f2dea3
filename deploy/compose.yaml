# Three replicas, each with its own NATS server, two data planes and two workers. This single-host setup shows how the parts
# fit together. It survives the loss of a container, but not of the host.
#
# docs/operate/other-installations.md#compose installs it. compose.jails.yaml isolates functions.
#
# Certificates are mounted as directories, so that containers see renewals. Without TLS the directories are empty.
name: baton

x-common: &common
  read_only: true
  tmpfs: ['/tmp']
  cap_drop: [ALL]
  security_opt: ['no-new-privileges:true']
  restart: unless-stopped
  # Time for a leader to transfer leadership, and for the clients of a NATS server to move.
  stop_grace_period: 30s
  # By default, Docker keeps all output of a container.
  logging:
    driver: json-file
    options: { max-size: 10m, max-file: '3' }

x-health: &health
  interval: 5s
  timeout: 5s
  retries: 3
  start_period: 2m

# Its arguments are a port, a path, and the certificate that exists if the port has TLS. `docker inspect` shows the response.
x-probe: &probe >-
  const [, port, path, certificate = ''] = process.argv;
  require(fs.existsSync(certificate) ? 'https' : 'http').get(
  { host: '127.0.0.1', port, path, rejectUnauthorized: false, agent: false },
  (response) => { process.exitCode = response.statusCode === 200 ? 0 : 1; response.pipe(process.stdout) })

x-nats: &nats
  <<: *common
  image: nats:2.15.1-alpine3.22
  # The monitoring port has no authentication, so it is open only on loopback, for the health check. Unless a server advertises its
  # name, the others also try its IP address without end, because its certificate lacks that.
  command:
    - sh
    - -c
    - |
      echo 'include ../etc/nats/nats-server.conf' >/tmp/nats.conf
      echo 'http: "127.0.0.1:8222"' >>/tmp/nats.conf
      exec sh /opt/baton/run-nats.sh --config /tmp/nats.conf --cluster_advertise "$$HOSTNAME:6222"
  # Healthy once its copy of the queue is current, so that restarts in turn leave the queue a majority.
  healthcheck:
    <<: *health
    test: [CMD, wget, -q, -Y, 'off', -O, '-', 'http://127.0.0.1:8222/healthz']

x-baton: &baton
  <<: *common
  image: baton:0.13.0

x-control-plane: &control-plane
  <<: *baton
  # An empty replica rejoins the others. Only if all three are empty do they start a new cluster.
  command: [control-plane, --config, /etc/baton/control-plane.json, --bootstrap-if-new]
  healthcheck:
    <<: *health
    test: [CMD, node, -e, *probe, '7200', '/readyz?joined', /etc/baton/tls/control-plane/tls.crt]

x-data-plane: &data-plane
  <<: *baton
  command: [data-plane, --config, /etc/baton/data-plane.json]
  # A stop waits for running asynchronous calls, for up to callGraceMs.
  stop_grace_period: 61m
  networks: { default: { aliases: [functions] } }
  healthcheck:
    <<: *health
    test: [CMD, node, -e, *probe, '8080', '/readyz?joined', /etc/baton/tls/data-plane/tls.crt]

x-worker: &worker
  <<: *baton
  command: [worker, --config, /etc/baton/worker.json]
  # Both workers count as one host.
  environment: { BATON_HOST_NAME: compose }
  # A stop waits for running asynchronous calls, for up to an hour.
  stop_grace_period: 61m
  # The capacity in the worker's configuration, plus headroom for the worker itself.
  cpus: 2
  mem_limit: 4g
  pids_limit: 4096
  healthcheck:
    <<: *health
    test: [CMD, node, -e, *probe, '7401', /readyz]

services:
  n1:
    <<: *nats
    hostname: n1
    secrets: [{ source: n1, target: /etc/nats/nats-server.conf }]
    volumes:
      - ./run-nats.sh:/opt/baton/run-nats.sh:ro
      - n1:/var/lib/baton
      - ${BATON_FILES:-../.baton/compose}/tls/n1:/etc/baton/tls/nats:ro
  n2:
    <<: *nats
    hostname: n2
    secrets: [{ source: n2, target: /etc/nats/nats-server.conf }]
    volumes:
      - ./run-nats.sh:/opt/baton/run-nats.sh:ro
      - n2:/var/lib/baton
      - ${BATON_FILES:-../.baton/compose}/tls/n2:/etc/baton/tls/nats:ro
  n3:
    <<: *nats
    hostname: n3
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

  # Commands print and call BATON_PUBLISHED_ADDRESS, unless the data plane's file has the key advertiseUrl.
  dp1:
    <<: *data-plane
    secrets: [{ source: dp1, target: /etc/baton/data-plane.json }]
    volumes: ['dp1:/var/lib/baton', '${BATON_FILES:-../.baton/compose}/tls/dp1:/etc/baton/tls/data-plane:ro']
    ports: ['127.0.0.1:8081:8080']
    environment: { BATON_PUBLISHED_ADDRESS: '127.0.0.1:8081' }
  dp2:
    <<: *data-plane
    secrets: [{ source: dp2, target: /etc/baton/data-plane.json }]
    volumes: ['dp2:/var/lib/baton', '${BATON_FILES:-../.baton/compose}/tls/dp2:/etc/baton/tls/data-plane:ro']
    ports: ['127.0.0.1:8082:8080']
    environment: { BATON_PUBLISHED_ADDRESS: '127.0.0.1:8082' }

  w1:
    <<: *worker
    secrets: [{ source: w1, target: /etc/baton/worker.json }]
    volumes: ['w1:/var/lib/baton', '${BATON_FILES:-../.baton/compose}/tls/w1:/etc/baton/tls/worker:ro']
  w2:
    <<: *worker
    secrets: [{ source: w2, target: /etc/baton/worker.json }]
    volumes: ['w2:/var/lib/baton', '${BATON_FILES:-../.baton/compose}/tls/w2:/etc/baton/tls/worker:ro']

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
