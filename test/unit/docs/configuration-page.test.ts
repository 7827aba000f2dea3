/**
 * Generates docs/reference/configuration.md. The tables come from the schemas in src/config, and this file
 * has the text between them.
 */
import { expect, it } from 'vitest';
import { controlPlaneSchema } from '../../../src/config/control-plane.ts';
import { dataPlaneSchema } from '../../../src/config/data-plane.ts';
import { workerSchema } from '../../../src/config/worker.ts';
import { formatted, pagePath } from './generated.ts';
import { keyRows, keyTable, type KeyRow } from './key-rows.ts';

const INTRODUCTION = `
# Configuration files

Each baton process reads one configuration file, in YAML or JSON. The section of each process begins with an example.

\`\`\`sh
baton control-plane --config control-plane.yaml
baton data-plane --config data-plane.yaml
baton worker --config worker.yaml
\`\`\`

You rarely write these files from scratch. \`baton up\` generates them for a local cluster, and [\`baton generate\`](cli.md#baton-generate) for hosts and containers.

- An unknown key or an invalid value stops the start.
- Relative paths are resolved against the directory of the file.
- Each process needs its own \`dataDir\` or \`stateDir\`.
- A secret (a password or token) is 16 to 256 characters from \`A-Z a-z 0-9 . _ ~ + / = -\`.
- In the tables, a key with an empty default is optional.

## Changes without a restart

A change needs a restart, except for these, which apply within a few seconds:

- \`nats.servers\`, and the list in \`queue.servers\`. The process leaves a server that is no longer listed. Adding or removing the key \`queue.servers\` needs a restart.
- The port of a worker's \`callerUrl\`, and ports that are added to its \`hostPorts.except\`.
- The contents of the files that \`tls\`, \`caller.tls\` and \`secretsKeyFile\` name.
`;

const CONTROL_PLANE = `
## Control plane

\`\`\`yaml
cluster: prod
replica: r1
dataDir: /var/lib/baton/r1
members:
  - { id: r1, grpc: 'r1:7100', http: 'r1:7101' }
  - { id: r2, grpc: 'r2:7100', http: 'r2:7101' }
  - { id: r3, grpc: 'r3:7100', http: 'r3:7101' }
nats:
  servers: ['nats://127.0.0.1:4222', 'nats://r2:4222', 'nats://r3:4222']
  user: replica-r1
  password: …
  system: { user: system, password: … }
grpc: { host: 0.0.0.0, port: 7100 }
http: { host: 0.0.0.0, port: 7101 }
tokens: { api: …, replica: …, worker: … }
\`\`\`
`;

const DATA_PLANE = `
## Data plane

\`\`\`yaml
cluster: prod
dataPlane: dp1
stateDir: /var/lib/baton/dp1
nats: { servers: ['nats://r1:4222'], user: data-plane-dp1, password: … }
caller: { host: 0.0.0.0, port: 8080 }
peer: { host: 0.0.0.0, port: 8081 }
admin: { host: 0.0.0.0, port: 7400 }
advertiseHost: dp1
tokens: { dataPlane: … }
\`\`\`
`;

const HTTPS = `
### HTTPS for callers

\`\`\`yaml
caller: { host: 0.0.0.0, port: 8443, tls: { cert: site.crt, key: site.key } }
\`\`\`

For public domains, use [\`public\` and the cluster's certificates](../functions/domains.md#https). With \`caller.tls\`, the port accepts HTTPS only. \`cert\` and \`key\` are paths of PEM files.
To serve several host names, give a list of \`{ cert, key }\`. Each name gets the certificate that covers it, and any other name gets the first one.
`;

const WORKER = `
## Worker

\`\`\`yaml
cluster: prod
worker: w1
stateDir: /var/lib/baton/w1
nats: { servers: ['nats://r1:4222'], user: worker-w1, password: … }
host: w1
listenHost: 10.0.0.7
capacity: { cpuMillis: 8000, memoryMiB: 16384 }
labels: { disk: ssd }
tokens: { worker: … }
\`\`\`
`;

const ADMISSION = `
## Admission

\`\`\`yaml
tls: { ca: ca.crt, cert: tls.crt, key: tls.key, peers: peers.txt }
clientCertificates: optional # replicas only
\`\`\`

\`tls.peers\` names a file of the public keys that may connect: one SHA-256 hash per line, with \`#\` for comments. It applies to both APIs, artifact downloads, a data plane's listener for its peers and a
worker's listener. Without it, every certificate of the authority is accepted. To get the hash of a certificate's key:

\`\`\`sh
openssl x509 -in tls.crt -noout -pubkey | openssl pkey -pubin -outform der | sha256sum | cut -d' ' -f1
\`\`\`

A new line takes effect at once. When a line is removed, the open connections of its key close within a second. If the file becomes invalid, the process logs a warning and keeps the current keys.

A data plane with \`tls.peers\` accepts [calls of internal functions](../functions/access.md#calls-between-functions) only through workers and replicas whose keys it lists, and which have \`tls.peers\` too.

With \`clientCertificates: optional\`, a client without a certificate can use [named tokens](../operate/users.md#tokens), but not \`tokens.api\`, \`tokens.replica\` or \`tokens.worker\`. A certificate with
\`OU=client\` that is expired or not listed counts as none. Any other certificate that is not accepted is refused.
`;

const isIn = (rows: readonly KeyRow[], row: KeyRow): boolean =>
  rows.some(({ key, description }) => key === row.key && description === row.description);

it('docs/reference/configuration.md lists every key with its default and range', async () => {
  const context = { baseDir: '/' };
  const controlPlane = keyRows(controlPlaneSchema(context));
  const dataPlane = keyRows(dataPlaneSchema(context));
  const worker = keyRows(workerSchema(context));
  const shared = controlPlane.filter((row) => isIn(dataPlane, row));
  const common = shared.filter((row) => isIn(worker, row));
  const without = (others: readonly KeyRow[], rows: readonly KeyRow[]): KeyRow[] =>
    rows.filter((row) => !isIn(others, row));
  const page = await formatted([
    INTRODUCTION,
    '## Common keys',
    keyTable('Every process', common),
    keyTable('Replicas and data planes', without(common, shared)),
    CONTROL_PLANE,
    keyTable('Control plane', without(shared, controlPlane)),
    DATA_PLANE,
    keyTable('Data plane', without(shared, dataPlane)),
    HTTPS,
    WORKER,
    keyTable('Worker', without(common, worker)),
    ADMISSION,
  ]);
  await expect(page).toMatchFileSnapshot(pagePath('configuration'));
});
