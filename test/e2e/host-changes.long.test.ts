/**
 * The changes of hosts that the leader drives, on three replica hosts and a worker host.
 *
 * They are the steps of one test, because each builds on the last: the restart uses a client that trusts only
 * the replaced authority, and the leader's host leaves the two replicas that the removal before it has left.
 */
import { generateKeyPairSync } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest';
import { clientFor } from '../../src/hosting/host/cluster-link.ts';
import { secretsKeyFile, tlsDirectory } from '../../src/hosting/host/paths.ts';
import { recordFile } from '../../src/hosting/host/record.ts';
import type { ClusterStatus, HostProgress, ListHostsReply } from '../../src/api/client/client.ts';
import { newHostSecret } from '../../src/api/client/credentials.ts';
import { readKeyFile } from '../../src/config/key-file.ts';
import { fingerprintOf } from '../../src/tls/certificate.ts';
import { certificatesIn } from '../../src/tls/files.ts';
import { TestHosts, type TestHost } from '../setup/hosts.ts';
import { until } from './harness.ts';

const STEP_MS = 180_000;
const hosts = new TestHosts();
const [a, b, c, d] = [hosts.add(), hosts.add(), hosts.add(), hosts.add()];
let firstAuthority: string;

const authoritiesOf = (host: TestHost): string =>
  readFileSync(join(tlsDirectory(host.paths, 'worker'), 'ca.crt'), 'utf8');
const listed = (at: TestHost): Promise<ListHostsReply> => at.json('host', 'list');
const status = (at: TestHost): Promise<ClusterStatus> => at.json('status');

async function idOf(host: TestHost, prefix: string): Promise<string> {
  return `${prefix}${(await listed(host)).rows.find(({ address }) => address === host.address)?.number}`;
}

/** As `host upgrade` does, trusting only the first authority. */
async function change(host: TestHost, action: string): Promise<HostProgress> {
  const client = clientFor([host.address], firstAuthority);
  const request = { hostSecret: recordFile.read(host.paths)?.secret ?? '', action, force: false };
  const ask = async (): Promise<HostProgress | false> => {
    const reply = await client.call('changeHost', request);
    return reply.done && reply;
  };
  return until(action, ask, STEP_MS).finally(() => client.close());
}

const newKey = (): string =>
  generateKeyPairSync('ec', { namedCurve: 'P-256' }).publicKey.export({ type: 'spki', format: 'pem' });

/** As a replica host that dies just before it starts its processes. */
async function abandonJoin({ address }: TestHost): Promise<void> {
  const { token } = await a.json<{ token: string }>('host', 'token', '--replica');
  const client = clientFor([a.address], authoritiesOf(a));
  const hostSecret = newHostSecret();
  const publicKeys = { nats: newKey(), controlPlane: newKey(), dataPlane: newKey(), worker: newKey() };
  const report = { knownVersion: '', appliedVersion: '', programVersion: '', certificateIssuer: '' };
  const isStarting = async (): Promise<boolean> => {
    const reply = await client.call('syncHost', {
      hostSecret,
      certificateExpiresMs: 0,
      waitMs: 0,
      ...report,
    });
    return reply.host?.state === 'starting';
  };
  try {
    await client.call('joinHost', { token, hostSecret, address, replica: true, publicKeys, dryRun: false });
    await until('its turn to start', isStarting, STEP_MS);
  } finally {
    client.close();
  }
}

beforeAll(async () => {
  const { workerToken } = await a.init();
  firstAuthority = authoritiesOf(a);
  await a.json('deploy', 'examples/hello.ts', '--min', '4');
  const { token } = await a.json<{ token: string }>('host', 'token', '--replica', '--uses', '2');
  await Promise.all([b.join(a, token, '--replica'), c.join(a, token, '--replica'), d.join(a, workerToken)]);
}, 2 * STEP_MS);
beforeEach(({ onTestFailed }) => onTestFailed(() => console.log(hosts.logs())));
afterAll(() => hosts.close());

/** `rotate-key` gives every replica host a new key, and no other host. */
async function assertKeyRotation(): Promise<void> {
  const { key } = await a.json<{ key: string }>('secret', 'rotate-key');
  const keys = [a, b, c, d].map(({ paths }) => readKeyFile(secretsKeyFile(paths)).map(({ id }) => id));
  const both = [key, expect.any(String)];
  expect(keys).toEqual([both, both, both, []]);
}

/** The authority is replaced twice. The second rotation waits for a host that is down. */
async function assertAuthorityRotation(): Promise<void> {
  await a.json('host', 'rotate-authority');
  await d.kill();
  const rotation = a.json<{ fingerprint: string }>('host', 'rotate-authority');
  const isNamed = async (): Promise<boolean> =>
    (await listed(a)).authority?.waitsFor.startsWith(`${d.address}, whose agent is down`) === true;
  await until('the name of the host that is down', isNamed, STEP_MS);
  await d.run();
  const { fingerprint } = await rotation;
  for (const host of [a, b, c, d])
    expect(certificatesIn(authoritiesOf(host)).map(fingerprintOf)).toEqual([fingerprint]);
  expect((await a.baton('invoke', 'hello', '?name=you')).stdout).toContain('you');
}

/** A restart drains the host, excludes other restarts, and restores the cordon. */
async function assertRestart(): Promise<void> {
  const worker = async (): Promise<unknown> => (await status(b)).workers.find(({ id }) => id === 'w1');
  await b.json('cordon', 'w1');
  await change(a, 'prepare-restart');
  await until('a report of w1', worker);
  expect(await worker()).toMatchObject({ draining: true, sandboxes: 0 });
  await expect(change(b, 'prepare-restart')).rejects.toThrow(`${a.address} is restarting`);
  await change(a, 'end-restart');
  expect(await worker()).toMatchObject({ cordoned: true, draining: false });
  await b.json('uncordon', 'w1');
}

/**
 * A dead replica host blocks restarts and other removals until it is removed, also beside an abandoned join.
 */
async function assertRemovalOfDeadHost(): Promise<void> {
  const replica = await idOf(c, 'r');
  await c.kill();
  const isOnlyOneDown = async (): Promise<boolean> =>
    (await listed(a)).rows.filter(({ live }) => live).length === 3;
  await until('the silence of its agent', isOnlyOneDown, STEP_MS);
  await expect(change(a, 'prepare-restart')).rejects.toThrow(`replica ${replica} on ${c.address} is down`);
  expect((await a.baton('host', 'remove', b.address)).stderr).toContain(
    'no majority of the replicas would be live',
  );
  const abandoned = hosts.add();
  await abandonJoin(abandoned);
  const { code, stderr } = await a.baton('host', 'remove', c.address);
  expect([code, stderr]).toEqual([0, expect.stringContaining('baton host rotate-authority')]);
  await a.json('host', 'remove', abandoned.address);
}

/** The leader's host removes itself, and the last replica cannot be removed. */
async function assertRemovalOfLeadersHost(): Promise<void> {
  const [leader, other] = (await status(a)).leader === 'r1' ? [a, b] : [b, a];
  await leader.json('host', 'remove', leader.address);
  expect(await leader.exited).toBe(0);
  const { replicas, workers, dataPlanes } = await status(other);
  expect([replicas.length, workers.length, dataPlanes.length]).toEqual([1, 2, 2]);
  expect((await other.baton('host', 'remove', other.address)).stderr).toContain('has the last replica');
  expect((await other.baton('invoke', 'hello', '?name=you')).stdout).toContain('you');
}

it(
  'a cluster rotates its key and its authority, restarts a host, and shrinks to one replica',
  { timeout: 6 * STEP_MS },
  async () => {
    await assertKeyRotation();
    await assertAuthorityRotation();
    await assertRestart();
    await assertRemovalOfDeadHost();
    await assertRemovalOfLeadersHost();
  },
);
