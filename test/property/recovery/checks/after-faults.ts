/**
 * The recovery properties that must hold after the faults of a history have ended (../recovery.test.ts
 * defines them). `checkAfterFaults` ends all faults, and returns the first violation as a text:
 *
 *   1. Within 20 virtual seconds the cluster is at rest, and all views agree (R1, R5, R6, R10; agreement.ts).
 *   2. Every function and tag responds through every data plane (R6).
 *   3. The leader is killed, and the next one hands over. Neither failover may start or stop a sandbox, or
 *      fail a call to a warm function (R2).
 */
import { joinAddress } from '../../../../src/core/model/functions/address.ts';
import type { FunctionRecord } from '../../../../src/core/model/function.ts';
import type { DataPlaneId } from '../../../../src/lib/ids.ts';
import { names, unsettled } from './agreement.ts';
import type { Outcome } from '../request.ts';
import type { Departure, TestCluster } from '../test-cluster.ts';

/** R6: the time in which the cluster must come to rest. */
const SETTLE_MS = 20_000;
const STILL_MS = 1_000;

type Looked<T> = Generator<T, string | undefined, void>;

/** @returns the first violation, or undefined if there is none */
export function* checkAfterFaults<T>(cluster: TestCluster<T>): Looked<T> {
  cluster.endFaults();
  return (
    (yield* settle(cluster)) ??
    (yield* callEverything(cluster)) ??
    (yield* settle(cluster)) ??
    (yield* surviveFailover(cluster, 'dead')) ??
    (yield* surviveFailover(cluster, 'handed over'))
  );
}

/** Until it has been at rest for a while. @returns what keeps it from that, if anything does */
function* settle<T>(cluster: TestCluster<T>): Looked<T> {
  const untilMs = cluster.nowMs + SETTLE_MS;
  let restedMs = 0;
  while (cluster.nowMs < untilMs && restedMs < STILL_MS) {
    yield cluster.run(100);
    restedMs = unsettled(cluster.clusterState()) === undefined ? restedMs + 100 : 0;
  }
  return unsettled(cluster.clusterState());
}

interface Call {
  readonly address: string;
  readonly id: DataPlaneId;
}

/** Each function, and each of its tags, through each data plane. */
function* callEverything<T>(cluster: TestCluster<T>): Looked<T> {
  const calls = cluster
    .functions()
    .flatMap(({ name, tags }) => [name, ...tags.map((tag) => joinAddress(name, tag.name))])
    .flatMap((address) => cluster.dataPlaneIds.map((id) => ({ address, id })));
  return yield* failures(cluster, calls, 5_000);
}

function* failures<T>(cluster: TestCluster<T>, wanted: readonly Call[], withinMs: number): Looked<T> {
  const calls = wanted.map((call) => ({ ...call, request: cluster.call(call.address, call.id) }));
  yield cluster.run(withinMs);
  const failed = calls.filter(({ request }) => request?.outcome !== 'ok');
  if (failed.length === 0) return undefined;
  const tell = (outcome: Outcome | undefined): string => outcome ?? 'no end';
  return failed
    .map(({ address, id, request }) => `${address} through ${id}: ${tell(request?.outcome)}`)
    .join(', ');
}

/** R2, where nothing else is wrong: the same sandboxes before and after, and what is warm notices nothing. */
function* surviveFailover<T>(cluster: TestCluster<T>, how: Departure): Looked<T> {
  const fleet = fleetOf(cluster);
  // One call each, so that there is no reason to start anything.
  const warm = cluster
    .functions()
    .filter(isWarm)
    .flatMap(({ name }, n) => {
      const id = cluster.dataPlaneIds[n % cluster.dataPlaneIds.length];
      return id === undefined ? [] : [{ address: name, id }];
    });
  const before = cluster.startedCount;
  yield cluster.failOver(how, 50);
  const failed = yield* failures(cluster, warm, 500);
  if (failed !== undefined) return `while the leader was ${how}: ${failed}`;
  const missing = yield* settle(cluster);
  if (missing !== undefined) return missing;
  const now = fleetOf(cluster);
  if (now !== fleet) return `R2: the leader was ${how}, and of [${fleet}] there are [${now}]`;
  const started = cluster.startedCount - before;
  return started === 0 ? undefined : `the leader was ${how} at rest, and ${started} sandboxes were started`;
}

function fleetOf<T>(cluster: TestCluster<T>): string {
  return names(cluster.clusterState().truth.map(({ id }) => id));
}

/** Whichever of its revisions a request goes to. */
function isWarm({ routes, revisions }: FunctionRecord): boolean {
  return revisions.every(
    ({ id, spec }) => spec.scaling.min > 0 || !routes.some(({ revision }) => revision === id),
  );
}
