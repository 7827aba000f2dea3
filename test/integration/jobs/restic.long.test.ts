/** Backups and restores with the real restic, S3 server and jails. `BATON_RESTIC` chooses the restic. */
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { createHash, randomBytes, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { createServer } from 'node:http';
import { connect, type AddressInfo } from 'node:net';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { createServer as createTlsServer } from 'node:tls';
import { pathToFileURL } from 'node:url';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { openBucket } from '../../../src/adapters/s3/s3.ts';
import { jobsOf } from '../../../src/bin/processes/worker-jobs.ts';
import { listBackups, noteIncomplete } from '../../../src/control-plane/jobs/catalog.ts';
import {
  DIRECT_ROUTE,
  type BackupResult,
  type Job,
  type JobProgress,
  type JobVolume,
  type RestoreResult,
} from '../../../src/core/model/cluster/job.ts';
import type { VolumeOffer } from '../../../src/core/model/functions/volume.ts';
import { freePorts } from '../../../src/hosting/ports.ts';
import { prng } from '../../../src/lib/prng.ts';
import { until } from '../../../src/lib/waiting.ts';
import { systemClock } from '../../../src/os/clock.ts';
import { thisMachine } from '../../../src/os/provision/host.ts';
import { provision } from '../../../src/os/provision/provision.ts';
import { tools } from '../../../src/os/provision/tools.ts';
import { examineHost } from '../../../src/sandbox/jail/checks/host.ts';
import { JAIL_USERS } from '../../../src/sandbox/jail/jail-users.ts';
import { JailedPlaces } from '../../../src/sandbox/jail/jailed-places.ts';
import { JobJails } from '../../../src/sandbox/jail/job-jails.ts';
import { plainSteps, type StepPlaces, type StepProcess } from '../../../src/sandbox/jobs/step-places.ts';
import { freeRange } from '../../fixtures/free-range.ts';
import { temporaryDirectory } from '../../unit/sandbox/fixtures.ts';
import { quiet } from '../../unit/system/quiet-logger.ts';
import { BUCKET, Minio, resticProgram, S3_KEY } from '../../upkeep/servers.ts';
import { createWithOwnFunction, expectLedger, startLargeUpdate, startWriter } from './databases.ts';

vi.setConfig({ testTimeout: 300_000 });
const store = new Minio();
const { canIsolate } = await examineHost({ runtime: 'crun' });
const has = (program: string): boolean => spawnSync(program, ['--version']).status === 0;
const RUNTIMES = canIsolate ? ['crun', 'runc', 'runsc'].filter(has) : [];
let restic: string;

beforeAll(async () => {
  restic = process.env['BATON_RESTIC'] = resticProgram();
  await store.open();
});
afterAll(() => store.close());

async function placesOf(runtime: string, directory: string): Promise<StepPlaces> {
  if (runtime === 'plain') return plainSteps;
  const common = { host: undefined, clock: systemClock, random: prng('jobs') };
  const places = new JailedPlaces({
    ...common,
    runtime,
    directory,
    stemCells: 0,
    ports: await freeRange(20),
  });
  onTestFinished(() => places.close());
  return new JobJails(places, directory);
}

/** A worker with one volume, whose files belong to a function, and with a new repository. */
async function scene(runtime: string, directory = temporaryDirectory()) {
  const offers: VolumeOffer[] = [];
  const places = await placesOf(runtime, directory);
  const steps: StepProcess[] = [];
  const start: StepPlaces['start'] = async (needs) => {
    const step = await places.start(needs);
    steps.push(step);
    return step;
  };
  const jobs = jobsOf(directory, { start }, () => offers, quiet);
  const place = { endpoint: store.url, region: 'us-east-1', bucket: BUCKET, prefix: `a b/${randomUUID()}` };
  const repository = { ...place, ...S3_KEY, sessionToken: '', password: 'open-sesame' };
  const env = {
    RESTIC_REPOSITORY: `s3:${store.url}/${BUCKET}/${place.prefix}`,
    RESTIC_PASSWORD: repository.password,
    AWS_ACCESS_KEY_ID: S3_KEY.accessKeyId,
    AWS_SECRET_ACCESS_KEY: S3_KEY.secretAccessKey,
    RESTIC_CACHE_DIR: temporaryDirectory(),
  };
  const offer = (): VolumeOffer => {
    const [path, id] = [temporaryDirectory(), randomUUID()];
    fs.chmodSync(path, 0o755);
    fs.writeFileSync(join(path, '.baton-volume'), `${id}\n`);
    const made = { name: `v${offers.length}`, path, id, allowed: [], fault: '', freeBytes: 0, totalBytes: 0 };
    offers.push(made);
    return made;
  };
  const volume = offer();
  const hooks = {
    onProgress: (_progress: JobProgress): unknown => undefined,
    route: DIRECT_ROUTE,
    signal: new AbortController().signal,
  };
  const run = (job: Job) => jobs.run(job, hooks.route, hooks);
  return {
    directory,
    volume,
    repository,
    hooks,
    steps,
    env,
    offer,
    offers,
    run,
    at: (name: string) => join(volume.path, name),
    handOver(): void {
      if (runtime !== 'plain')
        execFileSync('chown', ['-hR', `${JAIL_USERS.first}:${JAIL_USERS.first}`, volume.path]);
    },
    restic: (...args: string[]) => execFileSync(restic, args, { env, encoding: 'utf8' }),
    backUp: (changes: object = {}) =>
      run({
        kind: 'backup',
        id: '',
        volume,
        repository,
        owner: 'me',
        keep: 2,
        ...changes,
      }) as Promise<BackupResult>,
    restore: (target: JobVolume | undefined, changes: object = {}) =>
      run({
        kind: 'restore',
        id: '',
        volume: target,
        repository,
        owner: 'me',
        ...changes,
      }) as Promise<RestoreResult>,
  };
}

it.each(['plain', ...RUNTIMES])(
  '%s: odd files and live databases are restored, and nothing outside',
  async (runtime) => {
    const s = await scene(runtime);
    const outside = temporaryDirectory();
    createWithOwnFunction(join(outside, 'private'));
    const names = ['own [1]*', '$HOME\n db ', 'sub/dir/closed'];
    fs.mkdirSync(s.at('sub/dir'), { recursive: true });
    for (const name of names) createWithOwnFunction(s.at(name));
    fs.writeFileSync(s.at('own 1x'), 'matches the pattern');
    fs.symlinkSync(outside, s.at('link'));
    fs.symlinkSync(join(outside, 'journal'), s.at('sub/dir/closed-journal'));
    // gVisor hides the host's FIFOs, and its functions create none there.
    const fifos = runtime === 'runsc' ? [] : ['fifo'];
    for (const name of fifos) execFileSync('mkfifo', [s.at(name)]);
    fs.writeFileSync(s.at('program'), 'text');
    fs.writeFileSync(s.at('holes'), '');
    fs.truncateSync(s.at('holes'), 2 ** 25);
    const writer = await startWriter(s.at('live'), 'wal', runtime === 'runsc' ? 3_000 : 5, 0);
    s.handOver();
    fs.chmodSync(s.at('program'), 0o4755);
    fs.chmodSync(s.volume.path, 0o750);
    fs.mkdirSync(s.at('lost+found'), { mode: 0o700 });
    const { acknowledged } = writer;
    const made = await s.backUp();
    expect(made).toMatchObject({
      reason: '',
      backup: { isComplete: true },
      lock: undefined,
      pruneFailure: '',
    });

    const target = s.offer();
    const restored = await s.restore(target);
    expect(restored.backup).toEqual(made.backup);
    expect(restored.databases.map(({ check }) => check)).toEqual(['ok', 'ok', 'ok', 'ok']);
    const top = [
      '.baton-volume',
      ...names.slice(0, 2),
      'own 1x',
      'sub',
      'link',
      ...fifos,
      'program',
      'holes',
      'live',
    ];
    expect(fs.readdirSync(target.path).sort()).toEqual(top.sort());
    const stats = (name: string): fs.Stats => fs.lstatSync(join(target.path, name));
    const [uid, mode] = runtime === 'plain' ? [process.getuid?.(), 0o755] : [JAIL_USERS.first, 0o4755];
    expect(new Set(['', ...top].map((name) => stats(name).uid))).toEqual(new Set([uid]));
    expect(stats('program').mode & 0o7777 & ~mode).toBe(0);
    expect(stats('').mode & 0o777).toBe(0o750);
    expect(stats('holes').blocks).toBeLessThan(100);
    expect(fs.readFileSync(join(target.path, '.baton-volume'), 'utf8')).toBe(`${target.id}\n`);
    expectLedger(join(target.path, 'live'), acknowledged);
    expect(writer.failures).toBe(0);
    expect(fs.readdirSync(outside)).toEqual(['private']);
    expect(fs.readdirSync(join(s.directory, 'staging'))).toEqual([]);
    await expect(s.restore(target)).rejects.toThrow('is not empty');
    expect(fs.readdirSync(target.path).sort()).toEqual(top);
  },
);

it.runIf(process.platform === 'linux').each(['plain', ...RUNTIMES.filter((one) => one !== 'runsc')])(
  '%s: an open transaction without a journal makes the backup incomplete',
  async (runtime) => {
    const s = await scene(runtime);
    await startLargeUpdate(s.at('live'), 'journal_mode = off');
    s.handOver();
    expect((await s.backUp()).reason).toBe('database live has no consistent copy: database is locked');
  },
);

it.each(['plain', ...RUNTIMES.slice(0, 1)])('%s: a missing disk is not saved as empty', async (runtime) => {
  const s = await scene(runtime);
  fs.rmSync(s.at('.baton-volume'));
  await expect(s.backUp()).rejects.toThrow('is its disk mounted?');
});

it.runIf(RUNTIMES.includes('runsc'))(
  'under gVisor, a busy database makes the backup incomplete',
  async () => {
    const s = await scene('runsc');
    await startWriter(s.at('live'), 'delete', 1, 5_000);
    s.handOver();
    expect((await s.backUp()).reason).toMatch(/^database live has no consistent copy: it keeps changing/);
    await expect(s.restore(undefined)).rejects.toMatchObject({ code: 'not-found' });
  },
);

describe.runIf(canIsolate)('in a jail', () => {
  it('a busy database without WAL is locked, and the time is reported', async () => {
    const s = await scene('crun');
    const writer = await startWriter(s.at('live'), 'delete', 1, 5_000);
    s.handOver();
    const { acknowledged } = writer;
    expect(await s.backUp()).toMatchObject({ reason: '', lock: { path: 'live' } });
    const target = s.offer();
    await s.restore(target, { markAs: s.volume.id });
    expectLedger(join(target.path, 'live'), acknowledged);
    expect(fs.readFileSync(join(target.path, '.baton-volume'), 'utf8')).toBe(`${s.volume.id}\nused\n`);
  });

  it('incomplete backups have their own count, and are restored only by id', async () => {
    const s = await scene('crun');
    fs.writeFileSync(s.at('upload'), randomBytes(3_000_000));
    const complete = await s.backUp({ keep: 1 });
    fs.writeFileSync(s.at('private'), 'of the host', { mode: 0o600 });
    const first = await s.backUp({ keep: 1 });
    expect(first.reason).toBe('private cannot be read (EACCES)');
    expect(first.uploadedBytes).toBeLessThan(100_000);
    fs.rmSync(s.at('private'));
    s.hooks.onProgress = ({ phase }) => {
      if (phase === 'connecting') createWithOwnFunction(s.at('late'));
      if (phase === 'checking') fs.appendFileSync(s.at('late'), Buffer.alloc(4_096));
    };
    const second = await s.backUp({ keep: 1 });
    s.hooks.onProgress = () => undefined;
    expect(second.reason).toBe('database late was created and changed during the backup');
    const bucket = openBucket(s.repository, s.repository, s.hooks.signal);
    for (const result of [first, second]) await noteIncomplete(bucket, s.repository.prefix, result);
    expect(await listBackups(bucket, s.repository.prefix)).toMatchObject([
      { id: second.backup.id, isComplete: false },
      { id: complete.backup.id, isComplete: true },
    ]);
    expect((await s.restore(undefined)).backup).toEqual(complete.backup);
    expect((await s.restore(undefined, { from: second.backup.id.slice(0, 8) })).backup).toEqual(
      second.backup,
    );
  });

  it('a new database leaves the backup complete if it rests', async () => {
    const s = await scene('crun');
    s.hooks.onProgress = ({ phase }) => phase === 'connecting' && createWithOwnFunction(s.at('rests'));
    expect(await s.backUp()).toMatchObject({ reason: '', backup: { isComplete: true } });
    s.hooks.onProgress = () => undefined;
    expect((await s.restore(undefined)).databases).toEqual([{ path: 'rests', check: 'ok' }]);
  });

  it('the latest backup is restored and kept, also after one from a clock that was ahead', async () => {
    const s = await scene('crun');
    await s.backUp();
    s.restic('rewrite', '--forget', '--new-time=2099-01-01 00:00:00');
    const { backup } = await s.backUp({ keep: 1 });
    expect((await s.restore(undefined)).backup).toEqual(backup);
    expect(JSON.parse(s.restic('snapshots', '--json', '--no-lock'))).toMatchObject([{ id: backup.id }]);
  });

  it('a full staging disk makes the backup incomplete, and ends a restore', async () => {
    const disk = temporaryDirectory();
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=32m', 'none', disk]);
    onTestFinished(() => void execFileSync('umount', ['-l', disk]));
    const s = await scene('crun', disk);
    createWithOwnFunction(s.at('db'));
    expect((await s.backUp()).reason).toMatch(
      /^database db has no consistent copy: it needs .* on the worker’s disk/,
    );
    await expect(s.restore(undefined, { from: '' })).rejects.toThrow('has no room for this backup');
  });

  it('the lock of a running backup stays, and that of a killed job goes', async () => {
    const s = await scene('crun');
    await s.backUp({ keep: 1 });
    const other = spawn(restic, ['backup', '--stdin', '--quiet'], { env: s.env });
    onTestFinished(() => void other.kill());
    other.stdin.write(randomBytes(20_000_000));
    const locks = (): string => s.restic('list', 'locks', '--no-lock');
    await expect.poll(locks).not.toBe('');
    expect((await s.backUp({ keep: 1 })).pruneFailure).toBe('');
    expect(JSON.parse(s.restic('snapshots', '--json', '--no-lock'))).toHaveLength(2);
    expect(locks()).not.toBe('');
    other.stdin.end();
    expect(await once(other, 'exit')).toEqual([0, null]);

    fs.writeFileSync(s.at('upload'), randomBytes(150_000_000));
    // Copies cost no upload, and make the restore below last for several progress reports.
    for (let n = 0; n < 5; n++) fs.copyFileSync(s.at('upload'), s.at(`copy-${n}`));
    s.hooks.onProgress = ({ doneBytes }) => doneBytes > 0 && s.steps.at(-1)?.close();
    await expect(s.backUp()).rejects.toThrow('ended unexpectedly');
    expect(locks()).not.toBe('');
    s.hooks.onProgress = () => undefined;
    expect((await s.backUp({ keep: 1 })).pruneFailure).toBe('');
    expect(locks()).toBe('');
    expect(s.restic('check', '--read-data')).toContain('no errors were found');

    const stop = new AbortController();
    s.hooks.signal = stop.signal;
    s.hooks.onProgress = ({ totalBytes }) => totalBytes > 0 && stop.abort();
    const target = s.offer();
    await expect(s.restore(target)).rejects.toThrow(/abort/);
    expect(fs.readdirSync(target.path)).toEqual(['.baton-volume']);
  });

  it('a job that was killed while it pruned does not block the next one', async () => {
    const s = await scene('crun');
    const bucket = openBucket(s.repository, s.repository, s.hooks.signal);
    const isLocked = async (): Promise<boolean> =>
      (await bucket.list(`${s.repository.prefix}/locks/`)).length > 0;
    const pruning = Promise.withResolvers<void>();
    s.hooks.onProgress = ({ phase }) => phase === 'pruning' && pruning.resolve();
    const killed = s.backUp().catch(String);
    await pruning.promise;
    await until(systemClock, isLocked, { everyMs: 5, timeoutMs: 60_000 });
    await s.steps.at(-1)?.close();
    expect(await killed).toContain('ended unexpectedly');
    expect(await isLocked()).toBe(true);
    expect(await s.backUp()).toMatchObject({ pruneFailure: '', backup: { isComplete: true } });
    expect(await isLocked()).toBe(false);
  });

  it('a restore ends when its directory is no longer offered', async () => {
    const s = await scene('crun');
    await s.backUp();
    const target = s.offer();
    s.hooks.onProgress = () => s.offers.splice(1);
    await expect(s.restore(target)).rejects.toThrow('no longer offered');
    expect(fs.readdirSync(target.path)).toEqual(['.baton-volume']);
  });

  it('a store that is down, or refuses the key, fails promptly and shows no secret', async () => {
    const s = await scene('crun');
    const [port] = await freePorts('127.0.0.1', 1);
    const down = s.run({ kind: 'probe', id: '', endpoint: `http://127.0.0.1:${port}` });
    await expect(down).rejects.toThrow(`cannot reach http://127.0.0.1:${port} (ECONNREFUSED)`);
    const refused = s.backUp({ repository: { ...s.repository, secretAccessKey: 'wrong-secret' } });
    await expect(refused).rejects.toThrow(/^(?!.*wrong-secret).*signature/);
  });

  it('the store is reached through the replicas’ proxy, and with their authority', async () => {
    const s = await scene('crun');
    const [key, cert] = [join(s.directory, 'key'), join(s.directory, 'cert')];
    const subject = ['-subj', '/CN=store.test', '-addext', 'subjectAltName=DNS:store.test'];
    execFileSync(
      'openssl',
      ['req', '-x509', '-newkey', 'rsa:2048', '-nodes', '-keyout', key, '-out', cert, ...subject],
      { stdio: 'ignore' },
    );
    const authorities = fs.readFileSync(cert, 'utf8');
    const front = createTlsServer({ key: fs.readFileSync(key), cert: authorities }, (socket) => {
      pipeline(socket, connect(Number(new URL(store.url).port), '127.0.0.1'), socket, () => undefined);
    });
    const proxy = createServer().on('connect', (_request, socket) => {
      socket.write('HTTP/1.1 200 OK\r\n\r\n');
      pipeline(socket, connect((front.address() as AddressInfo).port, '127.0.0.1'), socket, () => undefined);
    });
    for (const server of [front, proxy]) {
      await once(server.listen(0, '127.0.0.1'), 'listening');
      onTestFinished(() => void server.close());
    }
    const route = {
      proxy: `http://localhost:${(proxy.address() as AddressInfo).port}`,
      noProxy: '',
      authorities: '',
    };
    const repository = { ...s.repository, endpoint: 'https://store.test' };
    s.hooks.route = route;
    await expect(s.backUp({ repository })).rejects.toThrow('SELF_SIGNED');
    s.hooks.route = { ...route, authorities };
    expect((await s.backUp({ repository })).backup.isComplete).toBe(true);
  });
});

it('restic is fetched from a mirror, and only with the pinned checksum', async () => {
  const machine = thisMachine();
  const mirror = temporaryDirectory();
  const file = join(mirror, tools.restic.release.path(machine.platform, machine.arch));
  fs.mkdirSync(join(file, '..'));
  execFileSync('sh', ['-c', 'bzip2 -1 <"$0" >"$1"', restic, file]);
  const env = { BATON_RESTIC_MIRROR: pathToFileURL(mirror).href };
  const host = { ...machine, env, cacheDir: temporaryDirectory() };
  await expect(provision('restic', () => undefined, host)).rejects.toThrow('not the pinned one');
  const BATON_RESTIC_SHA256 = createHash('sha256').update(fs.readFileSync(file)).digest('hex');
  const { path, source } = await provision('restic', () => undefined, {
    ...host,
    env: { ...env, BATON_RESTIC_SHA256 },
  });
  expect(source).toBe('release');
  expect(fs.readFileSync(path).equals(fs.readFileSync(restic))).toBe(true);
});
