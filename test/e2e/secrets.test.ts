/** Secrets in a real cluster: with jails where the machine allows them. */
import { randomBytes } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, renameSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { NatsConnection } from 'nats';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import type { ApiClient } from '../../src/api/client/client.ts';
import { routes } from '../../src/api/server/http-routes.ts';
import { confirmStagedSecrets } from '../../src/cli/warnings/staged-secrets.ts';
import { replacedValueWarnings } from '../../src/cli/warnings/variable-warnings.ts';
import { limits } from '../../src/lib/limits.ts';
import { http, ownerHeaders, TestCluster, until } from './harness.ts';
import { filesIn } from './live-files.ts';
import { captureBus } from './bus-capture.ts';
import { clientOf, hashOf, REPORTER, reportOf, setSecret } from './secret-cluster.ts';

const cluster = new TestCluster();
const captured: Buffer[] = [];
let capture: NatsConnection;
let client: ApiClient;
let code: { artifact: string; entry: string };

const random = (): string => randomBytes(18).toString('base64url');
const deploy = (name: string, more: object = {}): Promise<unknown> =>
  client.putFunction({ name, ...code, ...more }, { ifGeneration: undefined, trial: true });
const set = (name: string, values: Record<string, string | Buffer>, stage = false): Promise<unknown> => {
  const secrets = Object.entries(values).map(([key, value]) => ({
    key,
    value: Buffer.from(value),
    asFile: key.endsWith('_FILE'),
  }));
  return client.mutate('setSecrets', { name, secrets, stage });
};
const hashAt = async (address: string, key = 'PASSWORD'): Promise<string> =>
  (await reportOf(cluster, address, key)).hash;

beforeAll(async () => {
  await cluster.up('--workers', '1', '--data-planes', '1');
  client = clientOf(cluster);
  capture = await captureBus(cluster, captured);
  const { digest, entry } = await cluster.upload(REPORTER);
  code = { artifact: digest, entry };
});
afterAll(async () => {
  client?.close();
  await capture?.close();
  await cluster.close();
});

/** Empty if the file has gone meanwhile. */
function bytesOf(path: string): Buffer {
  try {
    return readFileSync(path);
  } catch {
    return Buffer.alloc(0);
  }
}

/**
 * The configuration in the bundle of each jail, and the runtime's copy. They exist only in the runtime's
 * mount namespace.
 */
async function bundles(): Promise<Buffer[]> {
  const { rows } = await client.call('listSandboxes', {});
  return rows.flatMap(({ pid }) => {
    const argv = bytesOf(`/proc/${pid}/cmdline`).toString().split('\0');
    if (!argv.includes('--bundle')) return [];
    const after = (flag: string): string => join(`/proc/${pid}/root`, argv[argv.indexOf(flag) + 1] ?? '');
    return [bytesOf(join(after('--bundle'), 'config.json')), ...filesIn(after('--root'))];
  });
}

/** The body of a reply. A route that follows never ends, so this returns its first second. */
async function get(path: string): Promise<Buffer> {
  const signal = path.endsWith('/follow') ? AbortSignal.timeout(1_000) : null;
  const chunks: Uint8Array[] = [];
  try {
    const url = `${cluster.view.replicas[0]?.http}${path}`;
    const { body } = await fetch(url, { signal, headers: ownerHeaders(url) });
    for await (const chunk of body ?? []) chunks.push(chunk);
  } catch (error) {
    if (signal?.aborted !== true) throw error;
  }
  return Buffer.concat(chunks);
}

/** The value as it is, in hexadecimal, and in base64 at each of the three alignments. */
function formsOf(value: string): string[] {
  const base64 = [0, 1, 2].map((skipped) =>
    Buffer.from(value.slice(skipped, skipped + 18)).toString('base64'),
  );
  return [value, Buffer.from(value).toString('hex'), ...base64];
}

it('leaves a value nowhere in clear, where the same search finds an ordinary variable', async () => {
  const [password, file, broken, ordinary] = [random(), random(), `broken${random()}`, random()];
  const outputs = [await setSecret(cluster, `${password}\n`, 'vault', 'PASSWORD')];
  await set('vault', { KEY_FILE: file });
  // With NODE_OPTIONS it gets a new process, whose variables pass through the bundle.
  const env = { ORDINARY: ordinary, NODE_OPTIONS: '--no-deprecation' };
  await deploy('vault', { env, secrets: ['PASSWORD'], min: 1 });
  outputs.push(await setSecret(cluster, broken, 'vault', 'PASSWORD'));
  expect(outputs.map(({ code }) => code)).toEqual([0, 1]);
  expect(outputs[1]?.stderr).toContain('cannot log in with ***');
  expect([await hashAt('vault'), await hashAt('vault', 'KEY_FILE')]).toEqual([
    hashOf(password),
    hashOf(file),
  ]);
  await reportOf(cluster, 'vault', 'log');

  const worker = cluster.view.workers[0]?.dir ?? '';
  await until('the stored output', () => filesIn(worker).some((bytes) => bytes.includes('printed *** ***')));
  const paths = routes
    .filter(({ method }) => method === 'GET')
    .map(({ path }) => path.replace('{name}', 'vault'));
  const places = {
    replicas: cluster.view.replicas.flatMap(({ dir }) => filesIn(dir)),
    worker: filesIn(worker),
    directories: filesIn(cluster.dir),
    backup: [await get('/v1/backup')],
    replies: await Promise.all([...paths, '/metrics'].map(get)),
    logs: [await get('/v1/logs?function=vault')],
    bus: await capture.flush().then(() => captured),
    events: [await get('/v1/events')],
    commands: outputs.map(({ stdout, stderr }) => Buffer.from(stdout + stderr)),
    bundles: await bundles(),
    arguments: readdirSync('/proc').map((pid) => bytesOf(`/proc/${pid}/cmdline`)),
  };
  const found = (value: string): string[] =>
    Object.entries(places)
      .filter(([, parts]) => parts.some((bytes) => formsOf(value).some((form) => bytes.includes(form))))
      .map(([place]) => place);
  expect([password, file, broken].flatMap(found)).toEqual([]);
  expect(found(ordinary)).toEqual(['replicas', 'worker', 'directories', 'backup', 'replies', 'logs', 'bus']);
});

it('gives a new value to every revision, also to a paused one and after a rollback', async () => {
  const idle = { keepPausedMs: 600_000, stableWindowMs: 1_000, scaleToZeroGraceMs: 0 };
  await deploy('shop', { env: { VERSION: '1' }, tag: 'old', ...idle });
  await deploy('shop', { env: { VERSION: '2' }, min: 1 });
  await set('shop', { PASSWORD: 'first' });
  await deploy('shop', { env: { VERSION: '3' }, traffic: 10, min: 1 });
  expect(await hashAt('shop--old')).toBe(hashOf('first'));
  const isPaused = async (): Promise<boolean> =>
    (await client.call('listSandboxes', {})).rows.some(
      (row) => row.function === 'shop' && row.state === 'paused',
    );
  await until('a pause', isPaused, 60_000);

  await set('shop', { PASSWORD: 'second' });
  for (const address of ['shop', 'shop--old', 'shop--2', 'shop--3'])
    expect(await hashAt(address)).toBe(hashOf('second'));
  expect((await client.call('getFunction', { name: 'shop' })).traffic).toEqual({ 2: 90, 3: 10 });
  await client.rollbackFunction('shop', { ifGeneration: undefined, to: 1 });
  await until('the rollback', async () => (await reportOf(cluster, 'shop', 'PASSWORD')).version === '1');
  expect(await hashAt('shop')).toBe(hashOf('second'));
  await client.deleteFunction('shop');
});

it('keeps a staged value for the next deployment, even one that changes nothing else', async () => {
  await set('staged', { PASSWORD: 'first' });
  await deploy('staged');
  await set('staged', { PASSWORD: 'second' }, true);
  expect((await client.call('listSecrets', { name: 'staged' })).rows).toMatchObject([
    { key: 'PASSWORD', version: 1, state: 'live' },
    { key: 'PASSWORD', version: 2, state: 'staged' },
  ]);
  expect(await hashAt('staged')).toBe(hashOf('first'));
  expect(await deploy('staged')).toMatchObject({ unchanged: true, stagedSecrets: ['PASSWORD'] });
  expect(await hashAt('staged')).toBe(hashOf('second'));
  await client.mutate('deleteSecret', { name: 'staged', key: 'PASSWORD', stage: false });
  expect(await hashAt('staged')).toBe('unset');
});

it('asks before a staged value reaches unchanged code, and warns without a terminal', async () => {
  await set('scaled', { PASSWORD: 'first' });
  await deploy('scaled');
  await set('scaled', { PASSWORD: 'second', NEW_PASSWORD: 'third' }, true);
  const current = await client.call('getFunction', { name: 'scaled' });
  const lines: string[] = [];
  const confirm = (more: object, answer?: string): Promise<void> => {
    const terminal = { ask: answer === undefined ? undefined : () => Promise.resolve(answer) };
    const context = { terminal, progress: (line: string) => void lines.push(line) };
    return confirmStagedSecrets(context, client, current, { name: 'scaled', ...code, ...more });
  };
  await expect(confirm({ max: 5 }, '')).rejects.toThrow('scaled was not changed');
  await confirm({ max: 5 }, 'y');
  await confirm({ env: { VERSION: '2' } }, 'n');
  await confirm({ max: 5 });
  expect(lines).toEqual(['warning: the code of scaled is unchanged, and gets the staged change of PASSWORD']);
  await client.deleteFunction('scaled');
});

it('refuses a deployment that would give a staged value to a revision that keeps traffic', async () => {
  await set('split', { PASSWORD: 'first' });
  await deploy('split');
  await set('split', { PASSWORD: 'second' }, true);
  const next = { env: { VERSION: '2' }, traffic: 0, tag: 'next' };
  await expect(deploy('split', next)).rejects.toThrow('PASSWORD would also reach revision 1 of split');
  expect(await hashAt('split')).toBe(hashOf('first'));
  await set('split', { PASSWORD: 'first' });
  await set('split', { NEW_PASSWORD: 'second' }, true);
  expect(await deploy('split', next)).toMatchObject({ stagedSecrets: ['NEW_PASSWORD'] });
  await client.deleteFunction('split');
});

it('refuses a new or changed variable that a secret hides, also from a client of the API', async () => {
  await deploy('hidden', { env: { PASSWORD: 'deployed' } });
  await set('hidden', { PASSWORD: 'first' });
  const test = { env: { PASSWORD: 'test' }, traffic: 0, tag: 'test' };
  await expect(deploy('hidden', test)).rejects.toThrow('env.PASSWORD would have no effect');
  expect(await deploy('hidden', { env: { PASSWORD: 'deployed', VERSION: '2' } })).toMatchObject({
    revision: 2,
  });
  await client.deleteFunction('hidden');
});

it('keeps a file a file, and warns of a variable of the same name', async () => {
  await deploy('rotated', { env: { KEY_FILE: '/etc/key' } });
  await set('rotated', { KEY_FILE: 'first' });
  const { stderr } = await setSecret(cluster, 'second-key\n', 'rotated', 'KEY_FILE');
  expect(stderr).toContain('warning: KEY_FILE is also a variable of revision 1, which is stored in clear');
  expect(await hashAt('rotated', 'KEY_FILE')).toBe(hashOf('second-key\n'));
  const secrets = [{ key: 'KEY_FILE', value: Buffer.from([0]) }];
  const { rows } = await client.mutate('setSecrets', { name: 'rotated', secrets, stage: true });
  expect(rows).toMatchObject([{ asFile: true, hasValue: true }]);
  const document = { name: 'rotated', ...code, env: { KEY_FILE: 'a' } };
  expect(await replacedValueWarnings(client, document)).toEqual([expect.stringContaining('has no effect')]);
  await client.deleteFunction('rotated');
});

it('delivers secrets up to the limits, and refuses more', async () => {
  const text = 'é\n"line"\\ \n'.padEnd(limits.secretBytes - 1, 'x');
  const binary = randomBytes(limits.secretBytes);
  const empty = Object.fromEntries(Array.from({ length: limits.secrets - 4 }, (_, i) => [`E${i}_FILE`, '']));
  await set('full', { A: text, B: text, C_FILE: binary, D_FILE: binary, ...empty });
  await deploy('full');
  expect([await hashAt('full', 'A'), await hashAt('full', 'D_FILE')]).toEqual([hashOf(text), hashOf(binary)]);
  await expect(set('full', { MORE: '' })).rejects.toThrow('more than 100 secrets');
  await expect(set('full', { E0_FILE: 'x' })).rejects.toThrow('more than 256 KiB');
  await expect(set('other', { A: `${text}x` })).rejects.toThrow('A: over 64 KiB');
  await expect(set('other', { A: text, B: text, C: text, D: text, E: text })).rejects.toThrow(
    '256 KiB in total',
  );
  const huge = await setSecret(cluster, 'x'.repeat(limits.apiMessageBytes + 1), 'other', 'A');
  expect(huge.stderr).toContain('A: over 64 KiB');
  await expect(set('other', { A: binary })).rejects.toThrow('only UTF-8 text');
  await expect(set('other', { PORT: '1' })).rejects.toMatchObject({
    hint: 'baton sets PORT itself; use another name',
  });

  const { path = '' } = await reportOf(cluster, 'full', 'D_FILE');
  expect(path).toMatch(/^\/(run\/secrets|dev\/shm)\//);
  await client.deleteFunction('full');
  await until('the removal of the file', () => !existsSync(path));
});

it('refuses a project whose secrets are not set, and names the commands', async () => {
  const project = join(cluster.dir, 'project.yaml');
  writeFileSync(project, JSON.stringify({ name: 'needy', ...code, secrets: ['A', 'B'] }));
  const ran = await cluster.run('apply', '-f', project);
  expect(ran.stderr).toContain('run baton secret set needy A && baton secret set needy B');
  await set('needy', { A: 'a' });
  await expect(deploy('needy', { secrets: ['A', 'B'] })).rejects.toMatchObject({
    hint: 'run baton secret set needy B',
  });
  await deploy('needy', { secrets: ['A'] });
  const removal = client.mutate('deleteSecret', { name: 'needy', key: 'A', stage: false });
  await expect(removal).rejects.toThrow('revision 1 of needy requires the secret A');
});

it('refuses a value that a tagged revision rejects, and a rollback to a revision without its secret', async () => {
  const lenient = await cluster.upload('export default { fetch: () => new Response() };');
  await set('tagged', { PASSWORD: 'first' });
  await deploy('tagged', { secrets: ['PASSWORD'] });
  await deploy('tagged', { tag: 'old' });
  await deploy('tagged', { artifact: lenient.digest, entry: lenient.entry });
  await expect(set('tagged', { PASSWORD: 'broken' })).rejects.toThrow('revision 2 of tagged failed to start');
  expect(await hashAt('tagged--old')).toBe(hashOf('first'));
  await client.mutate('deleteSecret', { name: 'tagged', key: 'PASSWORD', stage: false });
  await expect(client.rollbackFunction('tagged', { ifGeneration: undefined, to: 1 })).rejects.toMatchObject({
    hint: 'run baton secret set tagged PASSWORD',
  });
  await client.deleteFunction('tagged');
});

it('applies a request once that is retried after a rotation of the key', async () => {
  const requestId = await client.newRequestId();
  const send = (value: string): Promise<unknown> => {
    const secrets = [{ key: 'A', asFile: false, value: Buffer.from(value) }];
    return client.call('setSecrets', { requestId, name: 'retried', secrets, stage: false });
  };
  await set('retried', { A: 'first' });
  await send('second');
  await cluster.json('secret', 'rotate-key');
  expect(await send('second')).toMatchObject({ rows: [{ version: 2 }] });
  await expect(send('third')).rejects.toThrow('used for another request');
});

it('holds a token to its role and prefix, over HTTP too', async () => {
  const { token } = await client.createToken({ name: 'ci', role: 'deploy', prefix: 'team-' });
  const viewer = await client.createToken({ name: 'viewer', role: 'view', prefix: '' });
  const put = (name: string, as: string, body = '{"value":"hunter2"}'): ReturnType<typeof http> =>
    http(`${cluster.view.replicas[1]?.http}/v1/functions/${name}/secrets/A`, {
      method: 'PUT',
      headers: { authorization: `Bearer ${as}`, 'content-type': 'application/json' },
      body,
    });
  await set('outside', { A: 'a' });
  const answers = [
    await put('team-a', token),
    await put('outside', token),
    await put('team-a', viewer.token),
  ];
  expect(answers.map(({ status }) => status)).toEqual([200, 403, 403]);
  expect((await put('team-a', token, '{"value":hunter2}')).body).toMatch(/^(?!.*hunter2).*not JSON/);
  const ci = clientOf(cluster, token);
  onTestFinished(() => ci.close());
  expect((await ci.call('listSecrets', { name: '' })).rows.map(({ name }) => name)).toEqual(['team-a']);
  await expect(ci.call('listSecrets', { name: 'outside' })).rejects.toMatchObject({ code: 'forbidden' });
  expect(statSync(join(cluster.dir, 'secrets.key')).mode & 0o777).toBe(0o600);
});

it('the status names each replica whose key file is missing, until it is back', async () => {
  const path = join(cluster.dir, 'secrets.key');
  const keyless = async (): Promise<string[]> =>
    (await cluster.status()).problems
      .flatMap(({ message }) => /replica (\w+) .* lacks key/.exec(message)?.[1] ?? [])
      .sort();
  // Parallel rotations wait for each other, so each has a key of its own.
  const rotated = await Promise.all(
    [1, 2, 3].map(() => cluster.json<{ key: string }>('secret', 'rotate-key')),
  );
  expect(new Set(rotated.map(({ key }) => key)).size).toBe(3);
  renameSync(path, `${path}.away`);
  try {
    await expect.poll(keyless, { timeout: 20_000 }).toEqual(cluster.view.replicas.map(({ id }) => id));
  } finally {
    renameSync(`${path}.away`, path);
  }
  expect(await keyless()).toEqual([]);
});
