/**
 * The steps of a history: how each is applied to a cluster, and its line in the script of a counterexample.
 */
import { unreachable } from '../../../../src/lib/assert.ts';
import type { DataPlaneId, FunctionName, ReplicaId, WorkerId } from '../../../../src/lib/ids.ts';
import { joinAddress } from '../../../../src/core/model/functions/address.ts';
import type { RouteFunction } from '../../../../src/core/model/metadata.ts';
import { FUNCTIONS, TAG } from './function-names.ts';
import type { Concern, Direction, Weather } from '../network.ts';
import type { Departure, Members, TestCluster } from '../test-cluster.ts';

export type Step =
  | { readonly do: 'wait'; readonly ms: number }
  | {
      readonly do: 'deploy';
      readonly fn: number;
      readonly min: number;
      readonly concurrency: number;
      /** Of the function's traffic; the other revisions share the rest. */
      readonly percent: number;
      readonly tagged: boolean;
      /** What was deployed last, once more. */
      readonly again: boolean;
      readonly trial: boolean;
      readonly insists: boolean;
    }
  | { readonly do: 'roll back' | 'untag' | 'delete'; readonly fn: number; readonly insists: boolean }
  | {
      readonly do: 'split traffic';
      readonly fn: number;
      /** Which gets `percent`; the latest one gets the rest. */
      readonly which: number;
      readonly percent: number;
      readonly insists: boolean;
    }
  | { readonly do: 'tag'; readonly fn: number; readonly which: number; readonly insists: boolean }
  /** By the tag, or by its number. */
  | {
      readonly do: 'call a revision';
      readonly fn: number;
      readonly which: number;
      readonly through: number;
      readonly times: number;
    }
  | { readonly do: 'call'; readonly fn: number; readonly through: number; readonly times: number }
  | { readonly do: 'burst'; readonly fn: number; readonly times: number }
  | { readonly do: 'scale down'; readonly ms: number }
  | { readonly do: 'fail over'; readonly old: Departure; readonly leaderlessMs: number }
  | { readonly do: 'kill replica' | 'start replica'; readonly who: number }
  | { readonly do: 'all replicas restart'; readonly ms: number }
  | { readonly do: 'wake the old leaders' }
  | { readonly do: 'the leader loses its bus' | 'everyone loses the bus'; readonly ms: number }
  | { readonly do: 'cordon' | 'uncordon' | 'drain'; readonly who: number }
  | { readonly do: 'cut'; readonly who: number; readonly directions: readonly Direction[] }
  | { readonly do: 'heal'; readonly who: number }
  | { readonly do: 'part'; readonly from: number; readonly to: number; readonly bothWays: boolean }
  | { readonly do: 'join'; readonly from: number; readonly to: number }
  | { readonly do: 'weather'; readonly who: number; readonly weather: Weather; readonly concern: Concern }
  | { readonly do: 'kill worker' | 'start worker' | 'restart worker'; readonly who: number }
  | { readonly do: 'kill data plane' | 'start data plane' | 'restart data plane'; readonly who: number }
  | { readonly do: 'a sandbox crashes'; readonly which: number }
  | { readonly do: 'starts fail'; readonly who: number; readonly times: number };

/** What is no fault. */
const PEACEFUL: ReadonlySet<Step['do']> = new Set([
  'wait',
  'deploy',
  'roll back',
  'split traffic',
  'tag',
  'untag',
  'delete',
  'call a revision',
  'call',
  'burst',
  'scale down',
  'heal',
  'join',
  'start replica',
  'start worker',
  'start data plane',
  'uncordon',
]);

/** Of what kind a step's fault is; undefined: it is none. */
export function faultOf(step: Step): string | undefined {
  if (PEACEFUL.has(step.do)) return undefined;
  if (step.do === 'weather') return step.weather === 'clear' ? undefined : `${step.weather} ${step.concern}`;
  return step.do === 'fail over' ? `fail over: ${step.old}` : step.do;
}

const nameOf = (n: number): FunctionName => pick(FUNCTIONS, n);

function pick<T>(list: readonly T[], n: number): T {
  return list[n % list.length] as T;
}

const workerOf = ({ workerIds }: Members, n: number): WorkerId => pick(workerIds, n);
const dataPlaneOf = ({ dataPlaneIds }: Members, n: number): DataPlaneId => pick(dataPlaneIds, n);
const replicaOf = ({ replicaIds }: Members, n: number): ReplicaId => pick(replicaIds, n);
const memberOf = ({ workerIds, dataPlaneIds, replicaIds }: Members, n: number): string =>
  pick<string>([...workerIds, ...dataPlaneIds, ...replicaIds], n);

/** One line of the script; with the members' names. */
export function tell(step: Step, members: Members): string {
  switch (step.do) {
    case 'wait':
      return `wait ${step.ms} ms`;
    case 'deploy':
      return [
        `deploy ${nameOf(step.fn)}${step.again ? ' once more' : ''}, min ${step.min}`,
        ...(step.concurrency > 0 ? [`concurrency ${step.concurrency}`] : []),
        ...(step.percent < 100 ? [`${step.percent}% of the traffic`] : []),
        ...(step.tagged ? [`tagged ${TAG}`] : []),
        ...(step.trial ? ['after a trial'] : []),
        ...tellInsistence(step),
      ].join(', ');
    case 'roll back':
    case 'delete':
      return [`${step.do} ${nameOf(step.fn)}`, ...tellInsistence(step)].join(', ');
    case 'untag':
      return [`take the tag from ${nameOf(step.fn)}`, ...tellInsistence(step)].join(', ');
    case 'tag':
      return [`tag revision #${step.which} of ${nameOf(step.fn)}`, ...tellInsistence(step)].join(', ');
    case 'split traffic':
      return [
        `send ${step.percent}% of ${nameOf(step.fn)} to revision #${step.which}, the rest to the latest`,
        ...tellInsistence(step),
      ].join(', ');
    case 'call a revision':
      return `call ${step.which === 0 ? 'the tag' : `revision #${step.which}`} of ${nameOf(step.fn)} ${step.times} times through ${dataPlaneOf(members, step.through)}`;
    case 'call':
      return `call ${nameOf(step.fn)} ${step.times} times through ${dataPlaneOf(members, step.through)}`;
    case 'burst':
      return `call ${nameOf(step.fn)} ${step.times} times through all data planes`;
    case 'scale down':
      return `no calls for ${step.ms} ms: scale down`;
    case 'fail over':
      return `fail over: the leader is ${step.old}, nobody campaigns for ${step.leaderlessMs} ms`;
    case 'all replicas restart':
      return `all replicas are killed, and are back after ${step.ms} ms`;
    case 'the leader loses its bus':
    case 'everyone loses the bus':
      return `${step.do} for ${step.ms} ms`;
    case 'wake the old leaders':
      return step.do;
    case 'kill replica':
    case 'start replica':
      return `${step.do} ${replicaOf(members, step.who)}`;
    case 'cordon':
    case 'uncordon':
    case 'drain':
    case 'kill worker':
    case 'start worker':
    case 'restart worker':
      return `${step.do} ${workerOf(members, step.who)}`;
    case 'kill data plane':
    case 'start data plane':
    case 'restart data plane':
      return `${step.do} ${dataPlaneOf(members, step.who)}`;
    case 'cut':
      return `cut ${memberOf(members, step.who)} from the bus, ${step.directions.join(' and ')}`;
    case 'heal':
      return `heal ${memberOf(members, step.who)}`;
    case 'part':
      return `part ${memberOf(members, step.from)} ${step.bothWays ? 'and' : '→'} ${memberOf(members, step.to)}`;
    case 'join':
      return `join ${memberOf(members, step.from)} and ${memberOf(members, step.to)}`;
    case 'weather':
      return `${step.weather} ${step.concern} for ${memberOf(members, step.who)}`;
    case 'a sandbox crashes':
      return `sandbox #${step.which} crashes`;
    case 'starts fail':
      return `the next ${step.times} starts on ${workerOf(members, step.who)} fail`;
    default:
      return unreachable(step, 'step');
  }
}

const tellInsistence = ({ insists }: { readonly insists: boolean }): readonly string[] =>
  insists ? ['until it is answered'] : [];

/** Undefined: the step takes no virtual time by itself. */
export function take<T>(cluster: TestCluster<T>, step: Step): T | undefined {
  switch (step.do) {
    case 'wait':
    case 'scale down':
      return cluster.run(step.ms);
    case 'fail over':
      return cluster.failOver(step.old, step.leaderlessMs);
    default:
      strike(cluster, step);
      return undefined;
  }
}

type Strike = Exclude<
  Step,
  { readonly do: 'wait' } | { readonly do: 'scale down' } | { readonly do: 'fail over' }
>;

function strike<T>(cluster: TestCluster<T>, step: Strike): void {
  const { network } = cluster;
  switch (step.do) {
    case 'deploy': {
      const { min, concurrency, again, percent, tagged, trial, insists } = step;
      const knobs = { min, concurrency, again, target: 2 };
      return cluster.deploy(nameOf(step.fn), knobs, { percent, tag: tagged ? TAG : '', trial, insists });
    }
    case 'roll back':
      return cluster.route(nameOf(step.fn), { routes: 'back', tags: [] }, step.insists);
    case 'split traffic':
      return cluster.route(nameOf(step.fn), { routes: split(cluster, step), tags: [] }, step.insists);
    case 'tag': {
      const number = numberOf(cluster, step.fn, step.which);
      return cluster.route(nameOf(step.fn), { routes: 'keep', tags: [{ name: TAG, number }] }, step.insists);
    }
    case 'untag':
      return cluster.route(
        nameOf(step.fn),
        { routes: 'keep', tags: [{ name: TAG, number: 0 }] },
        step.insists,
      );
    case 'delete':
      return cluster.delete(nameOf(step.fn), step.insists);
    case 'call a revision': {
      const which = step.which === 0 ? TAG : numberOf(cluster, step.fn, step.which);
      const address = joinAddress(nameOf(step.fn), which);
      for (let n = 0; n < step.times; n++) cluster.call(address, dataPlaneOf(cluster, step.through));
      return;
    }
    case 'call':
      for (let n = 0; n < step.times; n++) cluster.call(nameOf(step.fn), dataPlaneOf(cluster, step.through));
      return;
    case 'burst':
      for (let n = 0; n < step.times; n++) cluster.call(nameOf(step.fn), dataPlaneOf(cluster, n));
      return;
    case 'kill replica':
      return cluster.killReplica(replicaOf(cluster, step.who), 'dead');
    case 'start replica':
      return cluster.startReplica(replicaOf(cluster, step.who));
    case 'all replicas restart':
      return cluster.restartControlPlane(step.ms);
    case 'wake the old leaders':
      return cluster.wakeZombies();
    case 'the leader loses its bus':
      return cluster.leaderLosesBus(step.ms);
    case 'everyone loses the bus':
      return cluster.blackOut(step.ms);
    case 'cordon':
    case 'uncordon':
    case 'drain': {
      const cordon = { on: step.do !== 'uncordon', drain: step.do === 'drain' };
      return cluster.cordon(workerOf(cluster, step.who), cordon);
    }
    case 'cut':
      return network.cut(memberOf(cluster, step.who), step.directions);
    case 'heal':
      return network.heal(memberOf(cluster, step.who));
    case 'part':
      network.part(memberOf(cluster, step.from), memberOf(cluster, step.to));
      if (step.bothWays) network.part(memberOf(cluster, step.to), memberOf(cluster, step.from));
      return;
    case 'join':
      return network.join(memberOf(cluster, step.from), memberOf(cluster, step.to));
    case 'weather':
      return network.weather(memberOf(cluster, step.who), step.weather, step.concern);
    case 'kill worker':
      return cluster.killWorker(workerOf(cluster, step.who));
    case 'start worker':
      return cluster.startWorker(workerOf(cluster, step.who));
    case 'restart worker':
      cluster.killWorker(workerOf(cluster, step.who));
      return cluster.startWorker(workerOf(cluster, step.who));
    case 'kill data plane':
      return cluster.killDataPlane(dataPlaneOf(cluster, step.who));
    case 'start data plane':
      return cluster.startDataPlane(dataPlaneOf(cluster, step.who));
    case 'restart data plane':
      cluster.killDataPlane(dataPlaneOf(cluster, step.who));
      return cluster.startDataPlane(dataPlaneOf(cluster, step.who));
    case 'a sandbox crashes':
      return cluster.crashSandbox(step.which);
    case 'starts fail':
      return cluster.failStarts(workerOf(cluster, step.who), step.times);
    default:
      return unreachable(step, 'step');
  }
}

/** Of the revisions that the function has now; 1, when there is no function. */
function numbersOf<T>(cluster: TestCluster<T>, fn: number): readonly number[] {
  const record = cluster.functions().find(({ name }) => name === nameOf(fn));
  return record?.revisions.map(({ number }) => number) ?? [1];
}

const numberOf = <T>(cluster: TestCluster<T>, fn: number, which: number): number =>
  pick(numbersOf(cluster, fn), which);

function split<T>(
  cluster: TestCluster<T>,
  { fn, which, percent }: Extract<Step, { do: 'split traffic' }>,
): RouteFunction['routes'] {
  const latest = numbersOf(cluster, fn).at(-1) ?? 1;
  const number = numberOf(cluster, fn, which);
  if (number === latest) return [{ number, percent: 100 }];
  return [
    { number, percent },
    { number: latest, percent: 100 - percent },
  ];
}
