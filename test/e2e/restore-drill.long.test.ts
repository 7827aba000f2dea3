/**
 * A cluster with every kind of setting backs itself up to MinIO, and is lost. A host with another name,
 * address and configuration restores it by the commands of docs/operate/backup.md. The tests build on each
 * other.
 */
import { randomBytes } from 'node:crypto';
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { freePorts } from '../../src/hosting/ports.ts';
import { ApiClient, type RunBackupReply } from '../../src/api/client/client.ts';
import { entriesOf } from '../../src/api/client/restore-check.ts';
import { decodeEntry, readBackup } from '../../src/api/resources/backups/backup-file.ts';
import { artifactKeysOf } from '../../src/api/resources/documents/parts.ts';
import { Tables } from '../../src/core/metadata/tables.ts';
import type { BackupEntry } from '../../src/core/model/metadata.ts';
import { SETTING_NAMES, SETTINGS } from '../../src/core/model/functions/settings.ts';
import { issue, newAuthority } from '../../src/tls/authority.ts';
import { hasPebble, Pebble } from '../https/pebble.ts';
import { TestHosts } from '../setup/hosts.ts';
import { BUCKET, Minio, S3_KEY } from '../upkeep/servers.ts';
import { Webhook } from '../upkeep/webhook.ts';
import { TestCluster, until } from './harness.ts';

/** These describe the lost cluster's own machines and running work. */
const TABLES_IN_NO_BACKUP: readonly (keyof Tables)[] = [
  'callStore',
  'hosts',
  'processes',
  'releases',
  'order',
];
const ANY = { ifGeneration: undefined, trial: false };

async function entriesIn(path: string): Promise<BackupEntry[]> {
  const file = await open(path);
  const contents = await readBackup(file.fd, path, () => undefined);
  const entries = entriesOf(contents).map((entry) => decodeEntry(entry.subarray()));
  await file.close();
  return entries;
}

describe.skipIf(!Minio.isAvailable || !hasPebble)('the restore drill', { timeout: 300_000 }, () => {
  const old = new TestCluster();
  const hosts = new TestHosts();
  const fresh = hosts.add();
  const minio = new Minio();
  const chat = new Webhook();
  const at = (name: string): string => join(old.dir, name);
  const bucket = (): string[] => [`s3://${BUCKET}/my shop+ü*~`, '--endpoint', minio.url];
  let pebble: Pebble;
  let callerKey: string;

  async function deployAll(): Promise<void> {
    const client = new ApiClient({
      servers: old.view.replicas.map(({ grpc }) => grpc),
      token: old.token,
      timeoutMs: 60_000,
    });
    const { digest: artifact, entry } = await old.upload(
      'export default { fetch: (request, env) => new Response(env.PASSWORD) };',
    );
    const functions = {
      vault: { access: 'key', cors: ['https://shop.example'], rateLimit: '100/s', maxBody: '1Mi' },
      web: { routes: ['www.shop.example'] },
      inner: { access: 'internal', callers: ['web'], selector: { disk: 'ssd' } },
      staff: { access: 'jwt', jwt: { issuer: chat.url, audience: 'staff' } },
      orders: {
        async: { attempts: 2 },
        triggers: [{ source: 'shop', stream: 'ORDERS' }, { cron: '@yearly' }],
      },
    };
    // Each other setting gets a function with its sample. Backups leave previews out.
    const covered = new Set(['preview', ...Object.values(functions).flatMap((keys) => Object.keys(keys))]);
    const samples = SETTING_NAMES.filter((name) => !covered.has(name)).map(
      (name) => [`with-${name.toLowerCase()}`, SETTINGS[name].sample] as const,
    );
    for (const [name, keys] of [...Object.entries(functions), ...samples])
      await client.putFunction({ name, artifact, entry, initial: 0, ...keys }, ANY);
    // More than one part of an upload, and one range of a download.
    const large = artifactKeysOf([await client.upload(randomBytes(10_000_000), '')]);
    await client.putFunction({ name: 'large', ...large, entry, initial: 0 }, ANY);
    await client.putFunction({ name: 'gone', artifact, entry, initial: 0, ...functions.inner }, ANY);
    await client.deleteFunction('gone');
    client.close();
  }

  async function addSettings(): Promise<void> {
    const { cert, key } = await issue(await newAuthority('company'), {
      id: 'www',
      role: 'data-plane',
      hosts: ['www.shop.example'],
    });
    writeFileSync(at('www.pem'), `${cert}\n${key}`);
    writeFileSync(at('password'), 'swordfish');
    await old.json('secret', 'set', 'vault', 'PASSWORD', '--from-file', at('password'));
    await old.json('cert', 'set', '--cert', at('www.pem'));
    await old.json(
      'https',
      'enable',
      '--directory',
      pebble.directory,
      '--ca',
      pebble.caFile,
      '--resolver',
      pebble.resolver,
    );
    await old.json('token', 'create', 'ci', '--role', 'deploy');
    await old.json('quota', 'set', 'web', '--sandboxes', '5');
    await old.json('alerts', 'add', 'watchdog', `${chat.url}/beat`, '--heartbeat', '1m');
    callerKey = (await old.run('key', 'create', 'vault', 'partner')).stdout.trim();
  }

  beforeAll(async () => {
    vi.stubEnv('AWS_ACCESS_KEY_ID', S3_KEY.accessKeyId);
    vi.stubEnv('AWS_SECRET_ACCESS_KEY', S3_KEY.secretAccessKey);
    vi.stubEnv('AWS_SESSION_TOKEN', '');
    await Promise.all([minio.open(), chat.open()]);
    const [unused = 0, ...ports] = await freePorts('127.0.0.1', 5);
    pebble = await Pebble.open({ host: '127.0.0.1', ports, httpPort: unused });
    const size = ['--replicas', '1', '--workers', '1', '--data-planes', '1'];
    await old.up(...size, '--runtime', 'simulated', '--source', `shop=nats://127.0.0.1:${unused}`);
    await deployAll();
    await addSettings();
  });
  afterAll(async () => {
    vi.unstubAllEnvs();
    chat.close();
    await Promise.all([old.close(), hosts.close(), minio.close(), pebble?.close()]);
  });

  it('writes to a locked bucket, warns of its versions, and keeps omitted flags', async () => {
    const first = await old.json<RunBackupReply>(
      'backups',
      'enable',
      ...bucket(),
      '--keep',
      '1',
      '--schedule',
      '@yearly',
    );
    expect(first).toMatchObject({ deleted: 0, warnings: [expect.stringContaining('lifecycle rule')] });
    expect((await old.run('backups', 'enable')).stdout).toContain('keeping 1: 1 older backup deleted');
    expect(await old.json('backups', 'list')).toMatchObject({
      keep: 1,
      state: { schedule: first.state?.schedule },
    });
  });

  it('covers every setting and every replicated table', async () => {
    await old.json('backup', at('old.backup'));
    const entries = await entriesIn(at('old.backup'));
    const settings = new Set(
      entries.flatMap((entry) =>
        entry.kind === 'restore-revision' ? Object.keys(entry.completes?.settings ?? {}) : [],
      ),
    );
    expect(SETTING_NAMES.filter((name) => !settings.has(name))).toEqual(['preview']);
    const kinds = new Set<string>(entries.map(({ kind }) => kind));
    const tables = new Tables();
    const names = Object.keys(tables) as (keyof Tables)[];
    expect(names.filter((name) => !tables[name].kinds.some((kind) => kinds.has(kind)))).toEqual(
      TABLES_IN_NO_BACKUP,
    );
  });

  it('refuses a true obstacle before the first change', async () => {
    await old.run('down');
    await fresh.init('--name', 'other');
    writeFileSync(join(fresh.paths.config, 'settings.yaml'), 'data-plane:\n  domain: shop.example\n');
    await fresh.json('host', 'reload');
    appendFileSync(join(fresh.paths.config, 'keys', 'secrets.key'), readFileSync(at('secrets.key')));
    const { token } = await fresh.json<{ token: string }>(
      'token',
      'create',
      'brief',
      '--role',
      'operate',
      '--expires',
      '1h',
    );
    expect((await fresh.baton('restore', ...bucket(), '--token', token)).stderr).toContain(
      'would outlive it',
    );
    expect(await fresh.json('alerts', 'list')).toEqual({ rows: [] });
  });

  it('restores everything, and lists what needs attention', async () => {
    const { warnings } = await fresh.json<{ warnings: string[] }>('restore', ...bucket());
    expect(warnings.sort()).toEqual([
      expect.stringMatching(/^inner: no worker can run/),
      expect.stringMatching(/^orders: source shop, .* waits for baton trigger --from/),
      expect.stringMatching(/^orders: triggers.* no source shop/),
      expect.stringMatching(/^web: .* under the cluster's domain/),
    ]);
    await fresh.json('backup', at('new.backup'));
    // The new cluster also has rows of its own.
    const rowsIn = async (name: string): Promise<unknown[]> =>
      (await entriesIn(at(name))).flatMap<unknown>((entry) =>
        entry.kind === 'add-audit'
          ? entry.records.filter(({ action }) => action !== 'enable-backups')
          : entry,
      );
    expect(await rowsIn('new.backup')).toEqual(expect.arrayContaining(await rowsIn('old.backup')));
    expect(
      (await fresh.baton('invoke', 'vault', '--header', `authorization: Bearer ${callerKey}`)).stdout,
    ).toContain('swordfish');
    expect((await fresh.baton('status')).stdout).toContain('has no source shop');
  });

  it('resumes alerts and backups', async () => {
    chat.requests.length = 0;
    await fresh.json('alerts', 'resume');
    await until('a heartbeat', () => chat.requests.some(({ path }) => path === '/beat'));
    expect(await fresh.json('backups', 'resume')).toMatchObject({ deleted: 0, state: { paused: false } });
  });
});
