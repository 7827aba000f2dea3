/**
 * The life cycle of the leader's services, on simulated replicas of the production role. It covers every
 * entry of the list.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { beforeAll, expect, it, vi } from 'vitest';
import { Leadership } from '../../../src/control-plane/leader/leadership.ts';
import { replicaId } from '../../../src/lib/ids.ts';
import type { HostCrypto } from '../../../src/ports/host-crypto.ts';
import { CallCluster } from '../../sim/calls/cluster.ts';

const HOOKS = ['start', 'stop', 'applied', 'membersChanged', 'endOfTurn'] as const;
/** Work that is in progress when the term ends may take this long to notice. */
const GRACE_MS = 5_000;

interface Call {
  readonly service: string;
  readonly hook: (typeof HOOKS)[number] | 'timer';
  readonly atMs: number;
}

interface Term {
  readonly leadership: Leadership;
  readonly services: readonly string[];
  readonly calls: Call[];
}

const cluster = new CallCluster(1, { dataPlanes: 1, workers: 1 });
const { world } = cluster;
const terms: Term[] = [];
/** The service that set a timer, or whose timer did. */
const owner = new AsyncLocalStorage<(hook: Call['hook']) => void>();

function recordHooks(): void {
  const start = Reflect.get(Leadership.prototype, 'start');
  vi.spyOn(Leadership.prototype, 'start').mockImplementation(function (this: Leadership, services) {
    const calls: Call[] = [];
    terms.push({ leadership: this, services: services.map(({ constructor }) => constructor.name), calls });
    for (const service of services) {
      const record = (hook: Call['hook']): void =>
        void calls.push({ service: service.constructor.name, hook, atMs: world.nowMs });
      for (const hook of HOOKS) {
        const own = Reflect.get(service, hook) as ((...args: unknown[]) => void) | undefined;
        service[hook] = (...args: unknown[]) => {
          record(hook);
          owner.run(record, () => own?.apply(service, args));
        };
      }
    }
    start.call(this, services);
  });
}

function recordTimers(): void {
  for (const { process } of world.replicas) {
    if (process === undefined) throw new Error('the replica has not started');
    const after = process.clock.after.bind(process.clock);
    process.clock.after = (delayMs, run) => {
      const record = owner.getStore();
      if (record === undefined) return after(delayMs, run);
      return after(delayMs, () => {
        record('timer');
        owner.run(record, run);
      });
    };
  }
}

async function transfer(to: string): Promise<void> {
  await cluster.api('transferLeadership', { to });
  await cluster.until(`${to} to lead`, () => world.leader()?.id === to);
}

const namesOf = (calls: readonly Call[], wanted: Call['hook']): string[] =>
  calls.filter(({ hook }) => hook === wanted).map(({ service }) => service);

/**
 * One replica leads, another one, and the first one again. A schedule and a learner that never starts keep
 * the services busy.
 */
beforeAll(async () => {
  // A cluster without a table of hosts uses no cryptography.
  world.hostCrypto = {} as HostCrypto;
  await cluster.run(async () => {
    await cluster.deploy('ticks', { triggers: [{ every: '10s' }] });
    const first = world.leader();
    await first?.controlPlane?.replicas.add({ id: replicaId('r9'), grpc: 'r9:1', http: 'r9:2' });
    recordHooks();
    recordTimers();
    const other = world.replicas.find((replica) => replica !== first);
    for (const replica of [other, first, other]) {
      await transfer(replica?.id ?? '');
      await cluster.sleep(2_000);
    }
    await cluster.deploy('later');
    // Longer than any service's longest timer.
    await cluster.sleep(65_000);
  });
  owner.disable();
});

it('starts every service once with each term, in the order of the list', () => {
  expect(terms).toHaveLength(3);
  for (const { services, calls } of terms) {
    expect(services).toEqual(expect.arrayContaining(['Triggers', 'HostsDriver', 'ReplicaChanges']));
    expect(namesOf(calls, 'start')).toEqual(services);
    expect(namesOf(calls.slice(0, services.length), 'start')).toEqual(services);
  }
});

it('stops every service with its term, in reverse order, and calls it no more', () => {
  expect(terms.map(({ calls }) => namesOf(calls, 'stop').length > 0)).toEqual([true, true, false]);
  for (const { services, calls } of terms.slice(0, 2)) {
    const hooks = calls.filter(({ hook }) => hook !== 'timer');
    const fromFirstStop = hooks.slice(hooks.findIndex(({ hook }) => hook === 'stop'));
    expect(fromFirstStop).toMatchObject(services.toReversed().map((service) => ({ service, hook: 'stop' })));
  }
});

it('leaves no timer of a service running after its term, although the replica leads again', () => {
  const { calls = [] } = terms[0] ?? {};
  const endMs = calls.find(({ hook }) => hook === 'stop')?.atMs ?? 0;
  const timersOf = (isWanted: (atMs: number) => boolean): string[] => [
    ...new Set(
      namesOf(
        calls.filter(({ atMs }) => isWanted(atMs)),
        'timer',
      ),
    ),
  ];
  expect(timersOf((atMs) => atMs <= endMs)).toEqual(
    expect.arrayContaining(['Publisher', 'LeaderCalls', 'Triggers', 'ReplicaChanges', 'HostsDriver']),
  );
  expect(timersOf((atMs) => atMs > endMs + GRACE_MS)).toEqual([]);
});

it('rejects work that began in an earlier term of the present leader', () => {
  const [earlier, , present] = terms.map(({ leadership }) => leadership);
  expect(earlier?.config.replica).toBe(present?.config.replica);
  expect(() => present?.demandLeading()).not.toThrow();
  expect(() => earlier?.demandLeading()).toThrow(expect.objectContaining({ code: 'not-leader' }));
});
