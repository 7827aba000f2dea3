/**
 * Three hosts that are left alone, with the default timing: their alerts, and the drill of
 * docs/operate/backup.md#rehearse-a-restore.
 */
import { randomBytes } from 'node:crypto';
import { appendFileSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, assert, beforeAll, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { systemClock } from '../../src/os/clock.ts';
import { holdsWithin } from '../../src/lib/waiting.ts';
import { TestHosts, type TestHost } from '../setup/hosts.ts';
import { FaultyStore } from '../upkeep/faulty-store.ts';
import { Alertmanager, BUCKET, S3_KEY, S3Server } from '../upkeep/servers.ts';
import { gistOf, Webhook } from '../upkeep/webhook.ts';
import { until, type StatusView } from './harness.ts';

const LONG = { timeout: 900_000 };
const WAIT_MS = 180_000;
const hosts = new TestHosts();
const three = [hosts.add(), hosts.add(), hosts.add()] as const;
const [first] = three;
const chat = new Webhook();
const watchdog = new Webhook();

const gists = (): string[] => chat.messages.map(gistOf);
const secondsSince = (ms: number): number => Math.round((performance.now() - ms) / 1_000);
const keyFileOf = ({ paths }: TestHost): string => join(paths.config, 'keys', 'secrets.key');

/** @returns the leader's host */
async function untilHealthy(): Promise<TestHost> {
  const status = (): Promise<StatusView | undefined> =>
    first.json<StatusView>('status', '--check').catch(() => undefined);
  const host = three[Number((await until('health', status, WAIT_MS)).leader.slice(1)) - 1];
  assert(host !== undefined);
  return host;
}

/** Its processes stop without closing a connection. @returns the repair */
function silence(host: TestHost): () => void {
  const pids = [host.pid, ...Object.values(host.pids())].filter((pid) => pid !== undefined);
  for (const pid of pids) process.kill(pid, 'SIGSTOP');
  const wake = (): void => {
    for (const pid of pids.splice(0).reverse()) process.kill(pid, 'SIGCONT');
  };
  onTestFinished(wake);
  return wake;
}

const killReplica = (host: TestHost): boolean =>
  process.kill(host.pids()['control-plane'] ?? Number.NaN, 'SIGKILL');

beforeAll(async () => {
  const [{ replicaToken }] = await Promise.all([first.init(), chat.open(), watchdog.open()]);
  for (const host of three.slice(1)) await host.join(first, replicaToken, '--replica');
  await first.json('deploy', 'examples/hello.ts', '--min', '2');
  await first.json('invoke', 'hello', '--async');
  await first.json('alerts', 'add', 'chat', chat.url);
  await first.json('alerts', 'add', 'watchdog', watchdog.url, '--heartbeat', '5s');
}, LONG.timeout);
beforeEach(({ onTestFailed }) => {
  chat.requests.length = 0;
  onTestFailed(() => console.log(JSON.stringify(chat.messages)));
});
afterAll(async () => {
  for (const one of [chat, watchdog]) one.close();
  await hosts.close();
});

it.skipIf(!Alertmanager.isAvailable)(
  'the leader’s silent host is one alert, and its return one message',
  LONG,
  async () => {
    const alertmanager = new Alertmanager();
    onTestFinished(() => alertmanager.close());
    await alertmanager.open();
    await first.json('alerts', 'add', 'pager', alertmanager.url, '--format', 'alertmanager');
    const victim = await untilHealthy();
    const id = `host/${victim.address}`;
    const wake = silence(victim);
    const beganMs = performance.now();
    await until('the alert', () => gists().length > 0, 90_000);
    console.log(`the alert arrives after ${secondsSince(beganMs)} s: ${chat.requests[0]?.body}`);
    await expect.poll(() => alertmanager.firing()).toEqual([id]);

    const hasChanged = async (): Promise<boolean> => (await alertmanager.firing()).join() !== id;
    const changed = holdsWithin(systemClock, hasChanged, { everyMs: 250, timeoutMs: 40_000 });
    await three.find((host) => host !== victim)?.json('transfer-leadership');
    expect(await changed).toBe(false);

    wake();
    await until('the end', () => gists().length > 1, WAIT_MS);
    await expect.poll(() => alertmanager.firing()).toEqual([]);
    await first.json('alerts', 'remove', 'pager');
    expect(gists()).toEqual([`firing ${id}`, `resolved ${id}`]);
  },
);

it('with two hosts dead, the third reports it, and the heartbeat stops', LONG, async () => {
  await untilHealthy();
  await until('a heartbeat', () => watchdog.requests.length > 0);
  const repairs = three.slice(0, 2).map(silence);
  const beganMs = performance.now();
  watchdog.requests.length = 0;
  await until('the alert', () => gists().length > 0, 90_000);
  console.log(`the third host reports after ${secondsSince(beganMs)} s: ${chat.requests[0]?.body}`);
  // One may have been under way.
  expect(watchdog.requests.length).toBeLessThan(2);
  for (const wake of repairs) wake();
  await until('the end', () => gists().length > 1, WAIT_MS);
  expect(gists()).toEqual(['firing leader/', 'resolved leader/']);
});

it('ten leader kills, a rolling upgrade and a deployment send nothing', LONG, async () => {
  for (let kill = 0; kill < 10; kill++) killReplica(await untilHealthy());
  await untilHealthy();
  const tarball = await hosts.pack((directory) => writeFileSync(join(directory, 'dist/commit'), 'abcdef0\n'));
  for (const host of three) await host.json('host', 'upgrade', tarball);
  await first.json('deploy', 'examples/hello.ts', '--min', '2', '--env', 'A=1');
  await untilHealthy();
  expect(await first.json('alerts', 'list')).toMatchObject({ rows: [{ open: [] }, { open: [] }] });
  expect(gists()).toEqual([]);
});

it.skipIf(!S3Server.isAvailable)(
  'the drill: a new host serves from the bucket and the key file alone',
  LONG,
  async () => {
    const s3 = new S3Server();
    const store = new FaultyStore();
    onTestFinished(() => {
      vi.unstubAllEnvs();
      store.close();
      return s3.close();
    });
    await Promise.all([s3.open(), deployWithSecret()]);
    await store.open(s3.url);
    vi.stubEnv('AWS_ACCESS_KEY_ID', S3_KEY.accessKeyId);
    vi.stubEnv('AWS_SECRET_ACCESS_KEY', S3_KEY.secretAccessKey);
    vi.stubEnv('AWS_SESSION_TOKEN', '');
    const bucket = [`s3://${BUCKET}/drill`, '--endpoint', store.url];
    const leader = await untilHealthy();
    await first.json('backups', 'enable', ...bucket, '--schedule', '*/30 * * * * *', '--keep', '1');
    store.fault = 'hangs';
    await until('a scheduled upload', () => store.hungRequests > 0, WAIT_MS);
    const [before] = await s3.objects('drill/');
    expect(await s3.incompleteUploads()).toBe(1);
    killReplica(leader);
    store.fault = undefined;
    const killedMs = performance.now();
    await until('the next backup', async () => (await s3.objects('drill/'))[0] !== before, WAIT_MS);
    console.log(`the next leader has made up for it after ${secondsSince(killedMs)} s`);
    await expect.poll(() => s3.incompleteUploads()).toBe(0);

    const key = readFileSync(keyFileOf(first));
    await Promise.all(three.map((host) => host.kill()));
    for (const { dir } of three) rmSync(dir, { recursive: true, maxRetries: 5 });
    const old = await s3.objects('drill/');
    watchdog.requests.length = 0;
    const beganMs = performance.now();
    const fresh = hosts.add();
    await fresh.init();
    appendFileSync(keyFileOf(fresh), key);
    await fresh.json('restore', ...bucket);
    expect((await fresh.baton('invoke', 'hello', '?name=you')).stdout).toContain('you');
    expect((await fresh.baton('invoke', 'vault')).stdout).toContain('swordfish');
    expect((await fresh.baton('invoke', 'site')).stdout).toContain('welcome');
    console.log(`a new host serves all functions after ${secondsSince(beganMs)} s`);

    expect(await fresh.json('status')).toMatchObject({ backups: { paused: true }, pausedReceivers: 2 });
    expect([watchdog.requests, await s3.objects('drill/')]).toEqual([[], old]);
    await fresh.json('alerts', 'resume');
    await until('a heartbeat', () => watchdog.requests.length > 0);
    const { backup } = await fresh.json<{ backup: { url: string } }>('backups', 'resume');
    expect(old).not.toContain(backup.url);
    expect(await s3.objects('drill/')).toEqual(expect.arrayContaining(old));
  },
);

/** Also a site, which makes the backup larger than one part of an upload. */
async function deployWithSecret(): Promise<void> {
  const at = (name: string): string => join(hosts.dir, name);
  mkdirSync(at('site'));
  writeFileSync(at('site/index.html'), 'welcome');
  writeFileSync(at('site/film.mp4'), randomBytes(10_000_000));
  writeFileSync(at('vault.mjs'), 'export default { fetch: (request, env) => new Response(env.PASSWORD) };');
  writeFileSync(at('password'), 'swordfish');
  await first.json('secret', 'set', 'vault', 'PASSWORD', '--from-file', at('password'));
  await first.json('deploy', at('vault.mjs'), '--name', 'vault');
  await first.json('deploy', at('site'), '--name', 'site');
}
