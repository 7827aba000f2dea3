/**
 * `baton up --tls`: everything works, and no listener inside the cluster serves a client without a valid
 * certificate.
 */
import { once } from 'node:events';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { connect as connectHttp2 } from 'node:http2';
import { get } from 'node:https';
import { connect } from 'node:net';
import { join } from 'node:path';
import { buffer, text } from 'node:stream/consumers';
import { connect as connectTls, createSecureContext, type SecureContextOptions } from 'node:tls';
import { credentials, Metadata } from '@grpc/grpc-js';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { issue, newAuthority, type Issued } from '../../src/tls/authority.ts';
import { loadHostAccess } from '../../src/hosting/local/host-access.ts';
import { readAuthority } from '../../src/hosting/tls/directories.ts';
import { loadLocalCluster, type LocalCluster } from '../../src/config/cluster.ts';
import {
  encodeFrames,
  FRAME,
  FrameParser,
  MUX_PROTOCOL,
  textPayload,
  type FrameType,
} from '../../src/proxy/mux/frames.ts';
import { BatonClient } from '../../src/wire/gen/baton/api/v1/api.ts';
import { EXPIRED_ON, holder, LONG_AGO_MS, writeCertificate } from '../fixtures/certificates.ts';
import { baton, http, TestCluster, until } from './harness.ts';

const HOST = '127.0.0.1';
const EVE = holder('eve', 'data-plane');
const cluster = new TestCluster();
const theirs = await newAuthority('theirs');
let ours: Issued;
let ports: LocalCluster;
let sandbox: URL;

const logOf = (id: string) => readFileSync(join(cluster.dir, id, 'log'), 'utf8').replaceAll('\\"', '"');

async function deploy(name: string, source: string, ...flags: string[]) {
  writeFileSync(join(cluster.dir, `${name}.js`), source);
  await cluster.json('deploy', join(cluster.dir, `${name}.js`), ...flags);
}

async function findSandbox(): Promise<void> {
  await cluster.reconstructed();
  const { address } = await until('the sandbox of inner', async () => {
    const rows = await cluster.json<{ function: string; state: string; address: string }[]>(
      'get',
      'sandboxes',
    );
    return rows.find((row) => row.function === 'inner' && row.state === 'ready');
  });
  sandbox = new URL(address.replace('tls:', 'tls://'));
}

beforeAll(async () => {
  await cluster.up('--tls', '--nats', '3', '--workers', '1');
  ours = readAuthority(join(cluster.dir, 'tls', 'authority'));
  ports = loadLocalCluster(cluster.dir);
  await deploy('inner', `export default () => 'inner';`, '--min', '1', '--concurrency', '1');
  await findSandbox();
});
afterAll(() => cluster.close());

it('serves a function with a limit through its owner and through the other data plane', async () => {
  for (const id of ['dp1', 'dp2'])
    expect((await cluster.run('invoke', 'inner', '--data-plane', id)).stdout).toBe('inner');
});

it('lets functions call each other without knowing the authority', async () => {
  await deploy('outer', `export default () => fetch(process.env.BATON_URL + '/function/inner');`);
  expect((await cluster.run('invoke', 'outer')).stdout).toBe('inner');
});

async function overHttp(pem: SecureContextOptions, port: number | undefined, path: string): Promise<string> {
  const isApi = ports.replicas.some((replica) => replica.http === port);
  const headers = isApi ? { authorization: `Bearer ${ports.tokens.api}` } : {};
  const [answer] = await once(
    get({ ...pem, ca: ours.cert, host: HOST, port, path, headers, agent: false }),
    'response',
  );
  return `${answer.statusCode} ${await text(answer)}`.replaceAll('\\"', '"');
}

function overGrpc(pem: SecureContextOptions): Promise<string> {
  const secure = credentials.createFromSecureContext(createSecureContext({ ...pem, ca: ours.cert }));
  const options = { 'grpc.ssl_target_name_override': 'localhost', 'grpc.enable_http_proxy': 0 };
  const client = new BatonClient(`${HOST}:${ports.replicas[0]?.grpc}`, secure, options);
  const metadata = new Metadata();
  metadata.set('authorization', `Bearer ${ports.tokens.api}`);
  return new Promise<string>((resolve) =>
    client.getReplica({}, metadata, (error) => resolve(error?.message ?? 'served')),
  ).finally(() => client.close());
}

/** Opens one stream to the sandbox. @returns its response, or the reason of the refusal */
async function atEntry(pem: SecureContextOptions): Promise<string> {
  const options = { ...pem, ca: ours.cert, host: HOST, port: Number(sandbox.port) };
  const socket = connectTls({ ...options, ALPNProtocols: [MUX_PROTOCOL] });
  const send = (type: FrameType, payload: string) =>
    socket.write(Buffer.concat(encodeFrames([{ type, stream: 1, payload: textPayload(payload) }])));
  let received = '';
  let hasEnded = false;
  const frames = new FrameParser((type, _stream, payload) => {
    if (type === FRAME.accept) send(FRAME.data, 'GET / HTTP/1.0\r\n\r\n');
    if (type === FRAME.data || type === FRAME.goAway) received += payload.toString();
    hasEnded ||= type === FRAME.end || type === FRAME.close || type === FRAME.reset;
  });
  send(FRAME.open, sandbox.pathname.slice(1));
  for await (const bytes of socket) {
    frames.read(bytes as Buffer);
    if (hasEnded) break;
  }
  return received;
}

/** On the port for clients the server greets before TLS begins; for routes it does not. */
async function atNats(pem: SecureContextOptions, listener: 'port' | 'routePort'): Promise<string> {
  const plain = connect(ports.nats[0]?.[listener] ?? 0, HOST);
  if (listener === 'port') await once(plain, 'data');
  const socket = connectTls({ ...pem, ca: ours.cert, host: HOST, socket: plain });
  socket.write(
    `CONNECT ${JSON.stringify({ user: 'system', pass: ports.passwords['system'], verbose: false })}\r\nPING\r\n`,
  );
  return once(socket, 'data')
    .then(
      () => 'served',
      () => 'refused',
    )
    .finally(() => socket.destroy());
}

it('serves a data plane’s certificate at every listener', async () => {
  const pem = await issue(ours, EVE);
  expect([await overGrpc(pem), await atNats(pem, 'port'), await atNats(pem, 'routePort')]).toEqual([
    'served',
    'served',
    'served',
  ]);
  expect(await overHttp(pem, ports.replicas[0]?.http, '/v1/replica')).toMatch(/^200/);
  expect(await overHttp(pem, ports.dataPlanes[0]?.peer, '/')).toMatch(/^4\d\d/);
  expect(await atEntry(pem)).toMatch(/inner$/);
});

describe.each([
  [
    'without a certificate',
    async () => ({}),
    'a client certificate is required',
    "didn't provide a certificate",
  ],
  [
    'of another authority',
    () => issue(theirs, EVE),
    'the certificate "eve", valid until .* UTC, was issued by an untrusted CA, "theirs"',
    'unknown authority',
  ],
  [
    'with an expired certificate',
    () => issue(ours, EVE, LONG_AGO_MS),
    `the certificate "eve" expired on ${EXPIRED_ON}`,
    'is after 2022-03-01',
  ],
])('a client %s is refused in one line', (_who, pem, line, ofNats) => {
  it('by the gRPC API', async () => {
    expect(await overGrpc(await pem())).toMatch(new RegExp(`^16 UNAUTHENTICATED: ${line}$`));
  });
  it.each(['/v1/functions', '/metrics', `/internal/artifacts/${'0'.repeat(64)}`])(
    'by the HTTP API at %s',
    async (path) => {
      expect(await overHttp(await pem(), ports.replicas[0]?.http, path)).toMatch(
        new RegExp(`^401 .*"message":"${line}".*\n$`),
      );
    },
  );
  it('by a worker’s entry', async () => {
    expect(await atEntry(await pem())).toMatch(new RegExp(`^${line}$`));
  });
  it('by a data plane’s listener for its peers, in the log', async () => {
    await expect(overHttp(await pem(), ports.dataPlanes[0]?.peer, '/')).rejects.toThrow(
      /hang up|ECONNRESET|EPIPE/,
    );
    await until('the line', () => new RegExp(`refused a client at ${HOST}: ${line}`).test(logOf('dp1')));
  });
  it.each(['port', 'routePort'] as const)('by a NATS server at its %s, in the log', async (listener) => {
    const before = logOf('n1').length;
    expect(await atNats(await pem(), listener)).toBe('refused');
    await until('the line', () => logOf('n1').slice(before).includes(ofNats));
  });
});

it('lets neither an operator nor a worker call a sandbox directly', async () => {
  for (const role of ['client', 'worker'] as const)
    expect(await atEntry(await issue(ours, holder('eve', role)))).toMatch(/does not have OU=data-plane$/);
});

it('answers health probes without a certificate', async () => {
  expect(await overHttp({}, ports.replicas[0]?.http, '/readyz')).toMatch(/^200/);
});

it('the command line says in one line what is wrong with its certificate', async () => {
  writeCertificate(join(cluster.dir, 'foreign'), theirs.cert, await issue(theirs, EVE));
  writeCertificate(join(cluster.dir, 'expired'), ours.cert, await issue(ours, EVE, LONG_AGO_MS));
  const said = async (certs?: string) => {
    const flags = certs === undefined ? [] : ['--certs', join(cluster.dir, certs)];
    return (
      await cluster.baton('get', 'functions', '--server', cluster.view.replicas[0]?.grpc ?? '', ...flags)
    ).stderr;
  };
  expect(await said('tls/client')).toBe('');
  expect(await said()).toMatch(/^baton: \S+ requires TLS and a client certificate — pass --certs.*\n$/);
  expect(await said('foreign')).toMatch(
    /^baton: refused the server .* "r1", .* was issued by an untrusted CA.*\n$/,
  );
  expect(await said('expired')).toMatch(new RegExp(`^baton: .* expired on ${EXPIRED_ON} — .*\n$`));
});

it('a context reaches the API and the data planes without flags', async () => {
  const certs = join(cluster.dir, 'tls', 'client');
  const server = cluster.view.replicas[1]?.grpc ?? '';
  expect((await cluster.baton('login', server, '--certs', certs, '--name', 'tls')).code).toBe(0);
  expect((await baton('invoke', 'inner', '--context', 'tls')).stdout).toBe('inner');
  expect((await baton('uncordon', 'w1', '--context', 'tls')).stderr).toBe(
    `cluster ${ports.cluster} (context tls)\n`,
  );
});

it('takes up a new authority in every process, and none is restarted', async () => {
  // A sandbox that is unreachable during the change may be replaced.
  onTestFinished(findSandbox);
  const pids = cluster.pids();
  rmSync(join(cluster.dir, 'tls'), { recursive: true });
  await cluster.up();
  ours = readAuthority(join(cluster.dir, 'tls', 'authority'));
  for (const id of ['r1', 'r2', 'r3', 'dp1', 'dp2', 'w1'])
    await until(`the new certificate of ${id}`, () => /ca\.crt.*certificates reloaded/.test(logOf(id)));
  await deploy('later', `export default () => 'later';`);
  expect((await cluster.run('invoke', 'later')).stdout).toBe('later');
  expect(await atNats(await issue(ours, EVE), 'port')).toBe('served');
  expect(cluster.pids()).toEqual(pids);
}, 60_000);

describe('the expiry of certificates', () => {
  const DAY_MS = 86_400_000;
  const workerUrl = (): string => `http://${HOST}:${loadHostAccess(cluster.dir, ports).adminPorts['w1']}`;
  const renew = async (
    id: string,
    role: 'worker' | 'replica' | 'data-plane',
    leftMs: number,
  ): Promise<void> => {
    const issued = await issue(
      ours,
      holder(id, role, [HOST, 'localhost']),
      Date.now() + leftMs - 365 * DAY_MS,
    );
    writeCertificate(join(cluster.dir, 'tls', id), ours.cert, issued);
  };

  it('is in status, beside each process’ version, and in the metrics', async () => {
    await renew('w1', 'worker', 10.5 * DAY_MS);
    const { replicas, dataPlanes, workers, earliestCertificate } = await until(
      'the report of w1',
      async () => {
        const status = await cluster.status();
        const isComplete = [...status.replicas, ...status.dataPlanes].every(({ version }) => version !== '');
        return isComplete && status.earliestCertificate?.state === 'expiring' && status;
      },
    );
    expect(earliestCertificate).toMatchObject({ owner: 'w1', kind: 'process' });
    const versions = [...replicas, ...dataPlanes, ...workers].map(({ version }) => `${version}\n`);
    expect(new Set(versions)).toEqual(new Set([(await baton('--version')).stdout]));

    const seconds = (earliestCertificate?.expiresMs ?? 0) / 1_000;
    const pem = await issue(ours, holder('prometheus', 'client', []));
    const awaited = [
      `\nbaton_cluster_certificate_expiry_timestamp_seconds{owner="w1",kind="process"} ${seconds}\n`,
      ...['authority', 'caller', 'nats'].map(
        (kind) => `\nbaton_certificate_expiry_timestamp_seconds{kind="${kind}"} `,
      ),
    ];
    await until('the series', async () => {
      const targets = [...ports.replicas.map((one) => one.http), ports.dataPlanes[0]?.caller];
      const all = (await Promise.all(targets.map((port) => overHttp(pem, port, '/metrics')))).join();
      return awaited.every((series) => all.includes(series));
    });
    expect((await http(`${workerUrl()}/metrics`)).body).toContain(
      `\nbaton_certificate_expiry_timestamp_seconds{kind="process"} ${seconds}\n`,
    );
  }, 60_000);

  /** Like a kubelet, it does not verify the server. */
  async function probes(): Promise<string[]> {
    const readiness = async (port: number | undefined): Promise<string> => {
      const [answer] = await once(
        get({ rejectUnauthorized: false, host: HOST, port, path: '/readyz', agent: false }),
        'response',
      );
      return `${answer.statusCode} ${await text(answer)}`;
    };
    const worker = await http(`${workerUrl()}/readyz`);
    return [
      await readiness(ports.replicas[2]?.http),
      await readiness(ports.dataPlanes[1]?.caller),
      `${worker.status} ${worker.body}`,
    ];
  }

  /** grpc.health.v1.Health/Check of r3, with an empty request. The reply's last byte is the status. */
  async function isServing(): Promise<boolean> {
    const pem = await issue(ours, holder('probe', 'client', []));
    const session = connectHttp2(`https://${HOST}:${ports.replicas[2]?.grpc}`, {
      ...pem,
      rejectUnauthorized: false,
    });
    try {
      const call = session.request({
        ':method': 'POST',
        ':path': '/grpc.health.v1.Health/Check',
        'content-type': 'application/grpc',
        te: 'trailers',
      });
      const status = (await buffer(call.end(Buffer.alloc(5)))).at(-1);
      expect([1, 2], 'SERVING or NOT_SERVING').toContain(status);
      return status === 1;
    } finally {
      session.close();
    }
  }

  it('makes a process unready until its certificate is renewed', async () => {
    const pids = cluster.pids();
    // A process rejects a certificate that expired before it was read, so a slow machine gets a longer one.
    let [lifeMs, retryMs] = [2_000, 0];
    await until(
      'the expiry',
      async () => {
        if ((await probes()).every((answer) => /^503 .*the certificate .* expired on/.test(answer)))
          return true;
        if (Date.now() < retryMs) return false;
        lifeMs *= 2;
        await Promise.all([
          renew('r3', 'replica', lifeMs),
          renew('dp2', 'data-plane', lifeMs),
          renew('w1', 'worker', lifeMs),
        ]);
        retryMs = Date.now() + 2 * lifeMs;
        return false;
      },
      90_000,
    );
    await until('NOT_SERVING', async () => !(await isServing()));

    await cluster.up();
    await until('readiness', async () => (await probes()).every((answer) => answer.startsWith('200 ')));
    await until('SERVING', isServing);
    expect(cluster.pids()).toEqual(pids);
  }, 180_000);
});
