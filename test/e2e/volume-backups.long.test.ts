/** The backups of volumes through changes of keys, schedules, clusters, hosts and releases. */
import { execFile } from 'node:child_process';
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { LAST_RELEASE, previousProgram } from '../../cluster/testbed/previous-release.ts';
import type { ClusterStatus, ListBackupsReply } from '../../src/api/client/client.ts';
import { TestHosts } from '../setup/hosts.ts';
import { S3Gate } from '../upkeep/s3-gate.ts';
import { BUCKET, S3Server, VOLUMES_BUCKET } from '../upkeep/servers.ts';
import {
  backupStates,
  deployArguments,
  enableArguments,
  rowsOf,
  useBackupVariables,
  volumesFlag,
  type RestoredVolume,
} from '../upkeep/volume-shop.ts';
import { Webhook } from '../upkeep/webhook.ts';
import { baton, TestCluster, type ClusterView } from './harness.ts';

const SMALL = ['--replicas=1', '--workers=1', '--data-planes=1'];
const PATIENCE = { timeout: 60_000, interval: 300 };

describe.skipIf(!S3Server.isAvailable)('the backups of volumes', { timeout: 300_000 }, () => {
  const s3 = new S3Server();
  const keyFile = (cluster: TestCluster): string => join(cluster.dir, 'secrets.key');

  function newCluster(): TestCluster {
    const cluster = new TestCluster();
    onTestFinished(() => cluster.close(), 60_000);
    return cluster;
  }

  /** Starts a cluster whose backup has one row. */
  async function backedUp(prefix: string, schedule?: string): Promise<TestCluster> {
    const cluster = newCluster();
    await cluster.up(...SMALL);
    await cluster.json('volume', 'add', 'db', '--for=shop');
    await cluster.json(...deployArguments(cluster.dir));
    await rowsOf(cluster, 'POST');
    await cluster.json(...enableArguments(s3, prefix, schedule), volumesFlag(prefix));
    return cluster;
  }

  const restoreFrom = (cluster: TestCluster, prefix: string): Promise<unknown> =>
    cluster.json('restore', `s3://${BUCKET}/${prefix}`, `--endpoint=${s3.url}`);

  beforeAll(async () => {
    useBackupVariables();
    await s3.open();
  }, 300_000);
  afterAll(async () => {
    vi.unstubAllEnvs();
    await s3.close();
  });

  it('are restored after rotate-key, and after disable and enable', async () => {
    const cluster = await backedUp('keys');
    const { volumes } = await cluster.json<ListBackupsReply>('backups', 'list');
    const first = volumes[0]?.backups[0]?.id ?? '';
    await rowsOf(cluster, 'POST');
    await cluster.json('secret', 'rotate-key');
    const directory = `${cluster.dir}-checked`;
    onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
    expect(await cluster.json('volume', 'restore', 'db', directory, '--check')).toMatchObject({
      backup: first,
    });
    expect(readdirSync(directory)).toContain('db.sqlite3');
    expect(readdirSync(directory)).not.toContain('.baton-volume');

    await cluster.json('backups', 'disable');
    expect((await cluster.run('volume', 'restore', 'db', '--check')).stderr).toContain('no bucket');
    await cluster.json(...enableArguments(s3, 'keys'), volumesFlag('keys'));
    await cluster.json('volume', 'restore', 'db', '--check');
    expect(readdirSync(join(cluster.dir, 'volumes'))).toEqual(['db']);
    await cluster.json('volume', 'restore', 'db', `--from=${first.slice(0, 8)}`, '--force');
    await expect.poll(() => rowsOf(cluster), PATIENCE).toBe(1);
  });

  it('are not offered with a damaged database, unless the operator allows it', async () => {
    const cluster = await backedUp('damaged');
    const volume = join(cluster.dir, 'volumes/db');
    writeFileSync(
      join(volume, 'upload.sqlite'),
      Buffer.concat([Buffer.from('SQLite format 3\0'), Buffer.alloc(8_176, 7)]),
    );
    await cluster.run('backups', 'run');
    const { volumes } = await cluster.json<ListBackupsReply>('backups', 'list');
    const restore = ['volume', 'restore', 'db', '--force', `--from=${volumes[0]?.backups.at(-1)?.id}`];
    expect(await cluster.run(...restore)).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('upload.sqlite'),
    });
    expect(readdirSync(join(cluster.dir, 'volumes'))).toEqual(['db']);
    expect((await cluster.json<RestoredVolume>(...restore, '--allow-damaged')).path).not.toBe(volume);
    expect(await rowsOf(cluster)).toBe(1);
  });

  it('do not hold up a drain, and are repeated on the cordoned worker without an alert', async () => {
    const [gate, chat, cluster] = [new S3Gate(), new Webhook(), await backedUp('drain')];
    onTestFinished(() => [gate, chat].forEach((server) => server.close()));
    await Promise.all([gate.open(s3.url), chat.open()]);
    await cluster.json('delete', 'shop');
    await cluster.json('backups', 'enable', `--endpoint=${gate.url}`);
    await cluster.json('alerts', 'add', 'chat', chat.url, '--after=1s');
    writeFileSync(join(cluster.dir, 'volumes/db/upload'), 'new');
    const hold = gate.hold((line) => /^PUT .*\/data\//.test(line));
    onTestFinished(hold.release);
    const ran = cluster.baton('backups', 'run');
    await hold.reached;
    expect(await cluster.json('drain', 'w1')).toMatchObject({ phase: 'drained' });
    expect(await backupStates(cluster)).toEqual({ db: 'running' });
    await cluster.json('stop', 'w1');
    await cluster.start('w1');
    hold.release();
    expect(await ran).toMatchObject({ code: 0, stdout: expect.stringContaining('volume db') });
    expect((await cluster.status()).workers).toMatchObject([{ cordoned: true }]);
    expect((await cluster.run('events')).stdout).toMatch(
      /volume db on w1: interrupted[^]*volume db on w1: stored/,
    );
    expect(chat.messages.flatMap(({ alerts }) => alerts).filter(({ id }) => id.includes('backup'))).toEqual(
      [],
    );
  });

  it('lose a seed with its key, and begin anew beside the old backups', async () => {
    const cluster = await backedUp('lost');
    await cluster.json('backups', 'disable');
    const other = newCluster();
    await other.up(...SMALL);
    writeFileSync(keyFile(cluster), readFileSync(keyFile(other)));
    // A running replica remembers the keys that it has opened.
    await cluster.json('stop', 'r1');
    await cluster.start('r1');
    await cluster.json('secret', 'rotate-key');
    await cluster.json(...enableArguments(s3, 'lost'), volumesFlag('lost'));
    expect(await cluster.json('backups', 'list')).toMatchObject({
      volumes: [{ name: 'db', backups: [{}] }],
      volumesWarning: expect.stringContaining('cannot open the backups of 1 further volume'),
    });
    await cluster.json('volume', 'restore', 'db', '--check');
  });

  it('serve a rehearsal, which writes no object until it is resumed', async () => {
    const old = await backedUp('drill', '*/5 * * * * *');
    const key = readFileSync(keyFile(old));
    await old.close();
    const before = await s3.objects('drill/', VOLUMES_BUCKET);
    const fresh = newCluster();
    await fresh.up(...SMALL);
    appendFileSync(keyFile(fresh), key);
    await restoreFrom(fresh, 'drill');
    await fresh.json('volume', 'restore', 'db');
    const restoredMs = Date.now();
    expect(await rowsOf(fresh, 'POST')).toBe(2);
    // Two scheduled times pass.
    await expect.poll(() => Date.now() - restoredMs, PATIENCE).toBeGreaterThan(12_000);
    expect([await backupStates(fresh), await s3.objects('drill/', VOLUMES_BUCKET)]).toEqual([
      { db: 'off' },
      before,
    ]);
    expect((await fresh.run(...enableArguments(s3, 'staging'))).stderr).toContain('--volumes: missing');
    await fresh.json('backups', 'resume');
    const repositories = (await s3.objects('drill/', VOLUMES_BUCKET)).filter((url) =>
      url.endsWith('/config'),
    );
    expect(repositories).toEqual(before.filter((url) => url.endsWith('/config')));
    expect((await backupStates(fresh))['db']).toMatch(/ok|running/);
  });

  it('open in a cluster that had its own schedule before the restore', async () => {
    const old = await backedUp('first');
    const fresh = newCluster();
    await fresh.up(...SMALL);
    await fresh.json(...enableArguments(s3, 'second'), volumesFlag('first'));
    expect((await fresh.run('volume', 'restore', 'db')).stderr).toContain(
      'cannot open the backups of volume db',
    );
    appendFileSync(keyFile(fresh), readFileSync(keyFile(old)));
    await restoreFrom(fresh, 'first');
    await fresh.json('volume', 'restore', 'db');
    expect(await rowsOf(fresh)).toBe(1);
  });

  it('of a resumed copy neither delete nor replace those of its original', async () => {
    const original = await backedUp('twice');
    const copy = newCluster();
    await copy.up(...SMALL);
    appendFileSync(keyFile(copy), readFileSync(keyFile(original)));
    await restoreFrom(copy, 'twice');
    await copy.json('volume', 'restore', 'db');
    await rowsOf(copy, 'POST');
    await copy.json('backups', 'resume');
    await copy.json('backups', 'enable', '--keep=1');
    const { stderr } = await original.run('volume', 'restore', 'db', '--force');
    expect(stderr).toContain('two clusters have backed it up');
    await original.json(
      'volume',
      'restore',
      'db',
      '--force',
      `--from=${/(\w+) of this cluster/.exec(stderr)?.[1]}`,
    );
    expect(await rowsOf(original)).toBe(1);
  });

  it('fill a directory that is offered under the name, if the command runs elsewhere', async () => {
    const cluster = await backedUp('remote');
    await cluster.json('volume', 'remove', 'db');
    const directory = join(cluster.dir, 'volumes', 'empty');
    mkdirSync(directory);
    await cluster.json('volume', 'add', 'db', directory, '--for=shop');
    const file = join(cluster.dir, 'volumes.json');
    writeFileSync(file, JSON.stringify({ db: { path: directory, for: ['shop'] } }));
    const server = [`--server=${cluster.view.replicas[0]?.grpc}`, `--token=${cluster.token}`];
    expect(await baton('volume', 'restore', 'db', ...server)).toMatchObject({ code: 0 });
    expect(existsSync(join(directory, 'db.sqlite3'))).toBe(true);
    await expect.poll(() => rowsOf(cluster), PATIENCE).toBe(1);
    expect((await baton('volume', 'restore', 'db', ...server)).stderr).toContain('no empty directory');
  });

  it('replace a sandbox whose directory was removed and deleted, although the path stays', async () => {
    const cluster = await backedUp('same');
    await rowsOf(cluster, 'POST');
    const { path } = await cluster.json<{ path: string }>('volume', 'remove', 'db');
    rmSync(path, { recursive: true });
    expect(await cluster.json('volume', 'restore', 'db')).toMatchObject({ path });
    expect(await rowsOf(cluster)).toBe(1);
  });

  it('are restored only once the sandboxes on the earlier host have stopped', async () => {
    const hosts = new TestHosts();
    onTestFinished(() => hosts.close(), 60_000);
    const [first, second] = [hosts.add(), hosts.add({ prefix: ['env', 'BATON_HOST_NAME=second'] })];
    await second.join(first, (await first.init()).workerToken);
    await second.json('volume', 'add', 'db', '--for=shop');
    await expect.poll(() => first.json('volume', 'list'), PATIENCE).toHaveLength(1);
    await first.json(...deployArguments(hosts.dir), '--min=1');
    await first.json(...enableArguments(s3, 'moved'), volumesFlag('moved'));
    const sandboxes = (): Promise<{ id: string }[]> => first.json('get', 'sandboxes');
    const [old] = await sandboxes();
    await second.json('volume', 'remove', 'db');
    await expect.poll(() => first.json('volume', 'list'), PATIENCE).toEqual([]);
    expect(await first.baton('volume', 'restore', 'db')).toMatchObject({
      code: 0,
      stderr: expect.stringContaining('their writes since the backup'),
    });
    expect((await sandboxes()).map(({ id }) => id)).not.toContain(old?.id);
  });

  it('move to another host, and the old copy is withheld when its host joins again', async () => {
    const hosts = new TestHosts();
    onTestFinished(() => hosts.close(), 60_000);
    const [first, second] = [hosts.add(), hosts.add()];
    const { workerToken } = await first.init();
    await second.join(first, workerToken);
    const { path } = await second.json<{ path: string }>('volume', 'add', 'db', '--for=shop');
    writeFileSync(join(path, 'note'), 'saved');
    const offers = (): Promise<ClusterStatus['volumes']> => first.json('volume', 'list');
    await expect.poll(offers, PATIENCE).toHaveLength(1);
    await first.json(...enableArguments(s3, 'hosts'), volumesFlag('hosts'));
    await first.json('volume', 'restore', 'db', '--check');
    const restore = ['volume', 'restore', 'db', '--for=shop'];
    expect((await first.baton(...restore, '--force')).stderr).toContain('offers volume db');

    await second.json('host', 'leave');
    await second.stop();
    const restored = await first.json<RestoredVolume>(...restore);
    expect(readFileSync(join(restored.path, 'note'), 'utf8')).toBe('saved');
    await second.join(first, workerToken);
    expect(second.output).toContain(`baton volume add db ${path} --for shop`);
    expect(await offers()).toMatchObject([{ path: restored.path }]);
  });

  it('wait for the upgrade and the operator’s choice, and the last release still reads the backup', async () => {
    const cluster = newCluster();
    const previous = async (...args: string[]): Promise<string> => {
      const all = [previousProgram(LAST_RELEASE), ...args, '--dir', cluster.dir, '--json'];
      return (await promisify(execFile)(process.execPath, all)).stdout;
    };
    const upgrade = async (id: string): Promise<void> => {
      await cluster.json('stop', id);
      await cluster.start(id);
      await cluster.reconstructed();
    };
    const enable = async (): Promise<string> =>
      (await cluster.run('backups', 'enable', volumesFlag('old'))).stderr;
    cluster.view = JSON.parse(await previous('up', '--detach', ...SMALL)) as ClusterView;
    await previous('volume', 'add', 'db', '--for=shop');
    await previous(...deployArguments(cluster.dir));
    await previous(...enableArguments(s3, 'old'));
    expect(await enable()).toMatch(/replica r1 runs baton 0\.12/);
    await upgrade('r1');
    expect(await enable()).toMatch(/worker w1 runs/);
    for (const id of ['dp1', 'w1']) await upgrade(id);
    await cluster.json('backups', 'run');
    await expect.poll(async () => (await cluster.run('status', '--check')).code, PATIENCE).toBe(0);
    expect(await s3.objects('old/', VOLUMES_BUCKET)).toEqual([]);

    await rowsOf(cluster, 'POST');
    await cluster.json('backups', 'enable', volumesFlag('old'));
    const file = join(cluster.dir, 'by-previous.backup');
    await previous('backup', file);
    const fresh = newCluster();
    await fresh.up(...SMALL);
    appendFileSync(keyFile(fresh), readFileSync(keyFile(cluster)));
    await fresh.json('restore', file);
    await fresh.json('volume', 'restore', 'db');
    expect(await rowsOf(fresh)).toBe(1);
  });
});
