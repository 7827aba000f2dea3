/** A backup of one cluster, restored into a new one after the first is gone. */
import { createHash, randomBytes } from 'node:crypto';
import { closeSync, openSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { contentWithoutAudit } from '../../cluster/testbed/backup-content.ts';
import { readBackup, restoreBackup } from '../../src/api/client/client-restore.ts';
import { ApiClient, type AuditRow, type Quota } from '../../src/api/client/client.ts';
import { artifactKeysOf } from '../../src/api/resources/documents/parts.ts';
import { baton, http, TestCluster, until, VERSIONED } from './harness.ts';

const ANY = { ifGeneration: undefined, trial: false };
const EVERY_CHANGE = { object: '', token: '', sinceMs: 0, limit: 0 };
const COUNTS = { functions: 2, revisions: 13, artifacts: 3, tokens: 1 };
const [old, fresh] = [new TestCluster(), new TestCluster()];
const file = join(old.dir, 'baton.backup');
let from: ApiClient;
let to: ApiClient;
let secret: string;
let audit: readonly AuditRow[];

const clientOf = ({ view, token }: TestCluster): ApiClient =>
  new ApiClient({ servers: view.replicas.map(({ grpc }) => grpc), token, timeoutMs: 20_000 });
const names = async (): Promise<string[]> =>
  (await to.call('listFunctions', {})).rows.map(({ name }) => name);

async function versionAt(address: string): Promise<unknown> {
  const { body } = await http(`${fresh.view.dataPlanes[0]?.url}/function/${address}`);
  return (JSON.parse(body) as { version?: string }).version ?? body;
}

async function restoreFile(): Promise<void> {
  await fresh.json('restore', file);
  await until('the restored function', async () => (await versionAt('shop--next')) === 'three');
}

beforeAll(async () => {
  await old.up('--workers', '1', '--data-planes', '1', '--runtime', 'simulated');
  await fresh.up('--replicas', '1', '--workers', '1', '--data-planes', '1');
  [from, to] = [clientOf(old), clientOf(fresh)];
  const { digest: artifact, entry } = await old.upload(VERSIONED);
  for (const [VERSION, more] of Object.entries({
    one: { oldRevisions: 'public' },
    two: {},
    three: { traffic: 10, tag: 'next' },
  }))
    await from.putFunction({ name: 'shop', artifact, entry, env: { VERSION }, ...more }, ANY);
  // Its artifact fits no gRPC message, and its revisions together no command.
  const code = artifactKeysOf([
    await from.upload(randomBytes(5e6), ''),
    await from.upload(randomBytes(9), ''),
  ]);
  const long = 'x'.repeat(20_000);
  for (let n = 0; n < 10; n++)
    await from.putFunction(
      {
        name: 'large',
        ...code,
        runtime: 'program',
        command: long.match(/.{4000}/g),
        env: { A: `${n}${long}` },
        initial: 0,
      },
      ANY,
    );
  secret = (await from.createToken({ name: 'ci', role: 'deploy', prefix: 'shop' })).token;
  await old.json('backup', file);
  audit = (await from.call('listAudit', EVERY_CHANGE)).rows;
}, 120_000);
afterAll(async () => {
  for (const client of [from, to]) client?.close();
  await Promise.all([old.close(), fresh.close()]);
});

describe('a backup of a running cluster', () => {
  beforeAll(async () => {
    await old.up();
  });

  const download = async (replica = old.view.replicas[0]): Promise<Buffer> =>
    Buffer.from(
      await (
        await fetch(`${replica?.http}/v1/backup`, { headers: { authorization: `Bearer ${old.token}` } })
      ).arrayBuffer(),
    );

  it('is a private file without the secrets of tokens, the same from each replica', async () => {
    const own = `${file}.private`;
    writeFileSync(own, 'an earlier one', { mode: 0o644 });
    expect(await old.json('backup', own)).toMatchObject(COUNTS);
    expect(statSync(own).mode & 0o777).toBe(0o600);
    expect(readFileSync(own).includes(secret)).toBe(false);
    for (const replica of old.view.replicas)
      expect(readFileSync(own).equals(await download(replica))).toBe(true);
  });

  it('holds the state of its beginning, whatever changes while it is read', async () => {
    onTestFinished(async () => {
      await old.json('restore', file);
    });
    const before = await download();
    const read: Uint8Array[] = [];
    await from.backup(async (pieces) => {
      for await (const { data } of pieces) if (read.push(data) === 1) await from.deleteFunction('shop');
    });
    expect(before.equals(Buffer.concat(read))).toBe(true);
  });
});

describe('a backup of a cluster that is gone', () => {
  beforeAll(async () => {
    await old.run('down');
  });
  afterEach(async () => {
    // A client caches the commit index for its request ids, and a test may have erased the log.
    to.close();
    to = clientOf(fresh);
    for (const name of await names()) await to.deleteFunction(name);
    for (const { name } of (await to.call('listTokens', {})).rows) await to.revokeToken(name);
  });

  it('that fails leaves the earlier file and nothing else', async () => {
    const before = [readdirSync(old.dir), statSync(file).size];
    expect((await old.run('backup', file)).code).toBe(1);
    expect([readdirSync(old.dir), statSync(file).size]).toEqual(before);
  });

  it('brings its quotas back, and refuses to replace one that differs', async () => {
    const own = `${file}.quotas`;
    onTestFinished(async () => {
      rmSync(own);
      await fresh.json('quota', 'delete', 'shop');
    });
    const quota = await fresh.json('quota', 'set', 'shop', '--memory', '8Gi', '--queue', '0');
    expect(await fresh.json('backup', own)).toMatchObject({ quotas: 1 });
    await to.mutate('setQuota', { prefix: 'shop', unlimited: ['queue'] });
    expect((await fresh.run('restore', own)).stderr).toContain('first run baton quota delete shop');
    await to.mutate('deleteQuota', { prefix: 'shop' });
    await fresh.json('restore', own);
    const { memoryMib, queueBytes } = quota as Quota;
    expect([memoryMib?.limit, queueBytes?.limit]).toEqual([8_192, 0]);
    expect((await to.call('listQuotas', {})).rows).toMatchObject([{ prefix: 'shop', memoryMib, queueBytes }]);
  });

  const later = Buffer.from('baton backup 2\n');
  it.each<[string, (bytes: Buffer) => Uint8Array, string]>([
    ['cut short', (bytes) => bytes.subarray(0, -100), 'is damaged or truncated'],
    [
      'changed in one bit',
      (bytes) => bytes.fill(bytes.readUInt8(1e6) ^ 1, 1e6, 1e6 + 1),
      'is damaged or truncated',
    ],
    ['empty', () => Buffer.alloc(0), 'is not a backup'],
    [
      'of a later format',
      () => Buffer.concat([later, createHash('sha256').update(later).digest()]),
      'was written by a later version',
    ],
  ])('that is %s is refused with one line before anything is restored', async (_what, change, said) => {
    writeFileSync(`${file}.bad`, change(readFileSync(file)));
    const stderr = expect.stringMatching(new RegExp(`^baton: \\S+ ${said}.* — .+\n$`));
    expect(await fresh.run('restore', `${file}.bad`)).toMatchObject({ code: 1, stderr });
    expect((await to.call('listTokens', {})).rows).toEqual([]);
  });

  it.each([
    ['other', 'is not in the backup'],
    ['shop', 'differs from the backup'],
  ])('changes nothing in a cluster that has its own function %s', async (name, said) => {
    const { digest } = await to.upload(Buffer.from('its own'), '');
    await to.putFunction({ name, artifact: digest, entry: 'a.js', initial: 0 }, ANY);
    expect((await fresh.run('restore', file)).stderr).toContain(said);
    expect([await names(), (await to.call('listTokens', {})).rows]).toEqual([[name], []]);
  });

  it('changes nothing in a cluster that has another token of the same name', async () => {
    await to.createToken({ name: 'ci', role: 'view', prefix: '' });
    expect((await fresh.run('restore', file)).stderr).toContain('— first run baton token revoke ci');
    expect(await names()).toEqual([]);
  });

  it('keeps the login of baton host init beside that of the backup, also when repeated', async () => {
    const create = () => to.createToken({ name: 'operator', role: 'operate', prefix: '' });
    await create();
    await fresh.json('backup', `${file}.login`);
    await to.revokeToken('operator');
    await create();
    expect((await fresh.run('restore', `${file}.login`)).stderr).toContain('is named operator-restored');
    await fresh.json('restore', `${file}.login`);
    const { rows } = await to.call('listTokens', {});
    expect(rows.map(({ name }) => name)).toEqual(['operator', 'operator-restored']);
  });

  it('is restored whole by a second restore if the first was interrupted', async () => {
    const descriptor = openSync(file, 'r');
    let large = 0;
    const restore = (entry: Uint8Array): Promise<void> =>
      entry.length > 20_000 && ++large > 4 ? Promise.reject(new Error('interrupted')) : to.restore(entry);
    const client = { call: to.call.bind(to), upload: to.upload.bind(to), restore };
    const contents = await readBackup(descriptor, file, () => undefined);
    await expect(restoreBackup(client, contents, () => undefined)).rejects.toThrow('interrupted');
    closeSync(descriptor);
    expect(await names()).toEqual(['shop']);

    expect(await fresh.json('restore', file)).toMatchObject(COUNTS);
    // The audit list also has this cluster's own changes.
    await fresh.json('backup', `${file}.again`);
    expect((await contentWithoutAudit(`${file}.again`)).equals(await contentWithoutAudit(file))).toBe(true);
    const { rows } = await to.call('listAudit', EVERY_CHANGE);
    expect([audit.length, rows.slice(0, audit.length)]).toEqual([14, audit]);
    const { revisions } = await to.call('getFunction', { name: 'shop' });
    expect(revisions.map(({ token }) => token)).toEqual(['root', 'root', 'root']);
  });

  it('brings back functions that answer by route, tag and number, and a token that rolls them back', async () => {
    await restoreFile();
    expect(await to.call('getFunction', { name: 'shop' })).toMatchObject({
      generation: 3,
      traffic: { 2: 90, 3: 10 },
    });
    expect(['two', 'three']).toContain(await versionAt('shop'));
    expect([await versionAt('shop--next'), await versionAt('shop--1')]).toEqual(['three', 'one']);
    for (const version of ['two', 'one']) {
      await fresh.json('rollback', 'shop', '--token', secret);
      expect(await versionAt('shop')).toBe(version);
    }
  });

  it('gives out no id again, so workers and data planes can outlive all replicas', async () => {
    await restoreFile();
    await to.rollbackFunction('shop', { ifGeneration: undefined, to: 1 });
    expect(await versionAt('shop')).toBe('one');
    const uids = async (): Promise<number[]> =>
      (await to.call('listFunctions', {})).rows.map(({ uid }) => uid);
    const before = await uids();
    const config = ['--config', join(fresh.dir, 'r1', 'config.json')];
    await fresh.json('stop', 'r1');
    rmSync(join(fresh.dir, 'r1', 'data'), { recursive: true });
    await baton('bootstrap', '--replica', 'r1', ...config);
    await fresh.start('r1');
    await fresh.json('restore', file);
    expect(Math.min(...(await uids()))).toBeGreaterThan(Math.max(...before));
    await until('the routes of the backup', async () => (await versionAt('shop')) === 'two');
    expect([await versionAt('shop--next'), await versionAt('shop--1')]).toEqual(['three', 'one']);
  }, 60_000);
});
