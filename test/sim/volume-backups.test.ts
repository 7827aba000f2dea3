/** The schedule of the volumes' backups, with the real roles (docs/internals/adr/0113-volume-backups.md). */
import { Readable } from 'node:stream';
import { expect, it } from 'vitest';
import type { VolumeOffer } from '../../src/core/model/functions/volume.ts';
import { BatonError } from '../../src/lib/errors.ts';
import { gistOf, type JsonMessage } from '../upkeep/webhook.ts';
import { CallCluster } from './calls/cluster.ts';

const DB: VolumeOffer = {
  name: 'db',
  path: '/mnt/db',
  allowed: ['shop'],
  id: 'original',
  fault: '',
  freeBytes: 2 ** 30,
  totalBytes: 2 ** 31,
};
const SCHEDULE = {
  location: 's3://backups',
  endpoint: 'http://store.test',
  region: '',
  accessKeyId: 'backups',
  secretAccessKey: 'first-key',
  sessionToken: '',
  schedule: '@yearly',
};
const VOLUMES = {
  volumes: 's3://volumes',
  volumesKey: { accessKeyId: 'volumes', secretAccessKey: 'second-key' },
};

class Run {
  readonly cluster = new CallCluster(1, { lyingDisks: false, dataPlanes: 1, workers: 1 });
  readonly alerts: string[] = [];
  #requests = 0;

  request = (): { requestId: string } => ({ requestId: `0-backups-${++this.#requests}` });

  enable(fields: object = {}): Promise<unknown> {
    return this.cluster.api('enableBackups', { ...SCHEDULE, ...fields, ...this.request() });
  }

  get backups(): number {
    return this.cluster.world.jobs.begun.filter(({ job }) => job.kind === 'backup').length;
  }

  async state(): Promise<string | undefined> {
    return (await this.cluster.api('getStatus', { brief: true })).volumes[0]?.backup?.state;
  }

  /** Adds the objects that this many earlier backups of the volume have left. */
  async addBackups(count: number): Promise<void> {
    const { job } = this.cluster.world.jobs.begun.at(-1) ?? {};
    if (job?.kind !== 'backup') throw new Error('the last job is no backup');
    const { repository } = job;
    const bucket = this.cluster.world.buckets.open(repository, repository, new AbortController().signal);
    for (let i = 0; i < count; i++)
      await bucket.write(`${repository.prefix}/snapshots/${String(i).padStart(64, '0')}`, Readable.from([]));
  }

  untilState(state: string): Promise<void> {
    return this.cluster.until(state, async () => (await this.state()) === state);
  }
}

async function play(script: (run: Run, cluster: CallCluster) => Promise<void>): Promise<void> {
  const run = new Run();
  const { cluster } = run;
  cluster.world.volumes.set('w1', [DB]);
  cluster.world.callWebhook = (_url, payload) => {
    run.alerts.push(gistOf(JSON.parse(payload?.body ?? '') as JsonMessage));
    return Promise.resolve(undefined);
  };
  await cluster.run(async () => {
    await cluster.api('addReceiver', {
      name: 'chat',
      url: 'https://chat.test/',
      afterMs: 10_000,
      ...run.request(),
    });
    await script(run, cluster);
  });
  expect(cluster.world.violations).toEqual([]);
}

it('a schedule without a choice uploads no volume, stays healthy, and sends one notice', () =>
  play(async (run, cluster) => {
    await run.enable();
    await cluster.until('the notice', () => run.alerts.length > 0);
    await cluster.sleep(1_000);
    await cluster.api('transferLeadership', { to: '' });
    await cluster.sleep(30_000);
    expect((await cluster.api('getStatus', { allProblems: true })).problems).toEqual([]);
    expect([run.alerts, run.backups, await run.state()]).toEqual([['firing uncovered-volumes/'], 0, 'off']);
  }));

it('a request outlasts its leader with one backup, and the worker gets only the second key', () =>
  play(async (run, cluster) => {
    await run.enable(VOLUMES);
    cluster.world.jobs.seconds = 12;
    const reply = cluster.api('runBackup', run.request());
    await cluster.until('the job', () => run.backups === 2);
    cluster.world.leader()?.process?.kill();
    expect((await reply).volumes).toMatchObject([{ name: 'db', backup: { state: 'ok' } }]);
    expect(run.backups).toBe(2);
    expect(JSON.stringify(cluster.world.jobs.begun)).not.toContain(SCHEDULE.secretAccessKey);
  }));

it('a long backup delays none of the cluster, and is repeated without an alert after a restart', () =>
  play(async (run, cluster) => {
    await run.enable({ ...VOLUMES, schedule: '*/10 * * * * *' });
    cluster.world.jobs.seconds = 600;
    const before = run.backups;
    await cluster.until('the job', () => run.backups > before);
    const lastMs = async (): Promise<number> => (await cluster.api('getStatus', {})).backups?.lastMs ?? 0;
    const firstMs = await lastMs();
    await cluster.until('two backups of the cluster', async () => (await lastMs()) > firstMs + 15_000);
    cluster.world.workers[0]?.process?.kill();
    cluster.startAll();
    await cluster.until('the repetition', () => run.backups === before + 2);
    await cluster.sleep(15_000);
    expect([run.alerts, await run.state()]).toEqual([[], 'running']);
    await cluster.api('disableBackups', run.request());
    cluster.world.jobs.seconds = 1;
    // The worker takes one job at a time, so this returns only if the long one was canceled.
    await run.enable({ ...VOLUMES, keep: 5 });
  }));

it('a failed backup causes an alert, which its retry ends', () =>
  play(async (run, cluster) => {
    await run.enable({ ...VOLUMES, schedule: '*/20 * * * * *' });
    const { jobs } = cluster.world;
    const { resultOf } = jobs;
    jobs.resultOf = () => {
      throw new BatonError('io', 'the disk is full');
    };
    await cluster.until('the alert', () => run.alerts.length > 0);
    expect((await cluster.api('getStatus', {})).problems).toMatchObject([
      { kind: 'volume-backup', subject: 'db', message: 'the backup of volume db failed: the disk is full' },
    ]);
    jobs.resultOf = resultOf;
    await run.untilState('ok');
    await cluster.until('its end', () => run.alerts.length > 1);
    expect(run.alerts).toEqual(['firing volume-backup/db', 'resolved volume-backup/db']);
  }));

it('the backups that an earlier schedule has left are not cut down to a number that nobody chose', () =>
  play(async (run, cluster) => {
    await run.enable({ ...VOLUMES, keep: 90 });
    await run.addBackups(20);
    await cluster.api('disableBackups', run.request());
    const elsewhere = { location: 's3://backups/new' };
    const refusal = 'keeping 14 would delete up to 7 backups of volume db';
    await expect(run.enable({ ...elsewhere, ...VOLUMES })).rejects.toThrow(refusal);
    // The default is stored now, and was still not chosen for the volumes.
    await run.enable(elsewhere);
    await expect(run.enable({ ...elsewhere, ...VOLUMES, omit: { names: ['db'] } })).rejects.toThrow(refusal);
    expect(run.backups).toBe(1);
    await run.enable({ ...elsewhere, ...VOLUMES, keep: 10 });
    await run.enable({ ...elsewhere, ...VOLUMES });
    expect(cluster.world.jobs.begun.at(-1)?.job).toMatchObject({ kind: 'backup', keep: 10 });
  }));
