/** Eight functions run on the first host, and then further hosts become available. */
import { describe, expect, it } from 'vitest';
import type { WrittenDocument } from '../../../src/api/resources/documents/spec.ts';
import { unevenText } from '../../../src/api/resources/problems/status-texts.ts';
import { HostsCluster } from './cluster.ts';

const NAMES = Array.from({ length: 8 }, (_, i) => `app${i}`);

class Grown extends HostsCluster {
  #keys: Partial<WrittenDocument> = {};
  #version = 0;

  constructor(hosts = 2) {
    super(hosts, { replicas: 1, dataPlanes: 1, downloadMs: 50 });
  }

  grow(keys: Partial<WrittenDocument>, script: () => Promise<void>): Promise<void> {
    this.#keys = keys;
    const cordon = async (on: boolean): Promise<void> => {
      for (const { id } of this.world.workers.slice(1)) await this.api('setCordon', { worker: id, on });
    };
    return this.play(async () => {
      await cordon(true);
      await this.deployAll();
      await cordon(false);
      await script();
    });
  }

  async deployAll(trial = true): Promise<void> {
    const env = { RELEASE: `${++this.#version}` };
    for (const name of NAMES) {
      await this.deploy(name, { min: 1, env, ...this.#keys }, trial);
      await this.sleep(1_000);
    }
  }

  async restart(names: readonly string[]): Promise<void> {
    for (const name of names) await this.api('restartFunction', { name });
    await this.sleep(2_000);
  }
}

describe.each([
  ['small', 1_000],
  ['large', 50_000_000],
])('with %s code', (_size, artifactBytes) => {
  it.each([true, false])(
    'deployments fill the new host, and later ones move nothing back (trial: %s)',
    (trial) => {
      const cluster = new Grown();
      return cluster.grow({ artifactBytes }, async () => {
        await cluster.deployAll(trial);
        expect(cluster.counts).toEqual([5, 3]);
        await cluster.deployAll(trial);
        expect(cluster.counts).toEqual([5, 3]);
      });
    },
  );

  it('nothing moves by itself, and the restarts that the status names even the hosts out', () => {
    const cluster = new Grown();
    return cluster.grow({ artifactBytes }, async () => {
      await cluster.sleep(90_000);
      expect(cluster.counts).toEqual([8, 0]);
      const status = await cluster.api('getStatus', { allProblems: true });
      expect(status.problems).toEqual([]);
      expect(unevenText(status)).toBe(
        'worker w2 is much emptier than w1; to move sandboxes there, run baton restart app0 && baton restart app1 && baton restart app2',
      );
      await cluster.restart(status.uneven?.functions ?? []);
      expect(cluster.counts).toEqual([5, 3]);
      expect((await cluster.api('getStatus', {})).uneven).toBeUndefined();
    });
  });
});

it.each([
  ['a deployment', (cluster: Grown) => cluster.deployAll()],
  ['a deployment without a trial', (cluster: Grown) => cluster.deployAll(false)],
  ['a restart', (cluster: Grown) => cluster.restart(NAMES)],
])('%s that fails on a new host gets the old one, and not the next new one', (_what, renew) => {
  const cluster = new Grown(4);
  const failed: string[] = [];
  cluster.world.sandboxes.failedLoad = (name, worker) => {
    if (worker === 'w1') return undefined;
    failed.push(name);
    return Promise.reject(new Error('the database refuses this host'));
  };
  return cluster.grow({}, async () => {
    await renew(cluster);
    expect(cluster.counts).toEqual([8, 0, 0, 0]);
    expect(failed).toContain('app0');
    expect(failed).toEqual([...new Set(failed)]);
  });
});

it.each([{ stopFirst: true, max: 1 }, { placement: 'bin-packing' }] as const)(
  'functions with %j stay, and get no advice',
  (keys) => {
    const cluster = new Grown();
    return cluster.grow(keys, async () => {
      await cluster.deployAll();
      expect(cluster.counts).toEqual([8, 0]);
      expect((await cluster.api('getStatus', {})).uneven).toBeUndefined();
    });
  },
);
