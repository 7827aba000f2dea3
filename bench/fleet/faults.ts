/** Measures the recovery from a killed replica, and from a burst of CPU load. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { get } from 'node:https';
import type { HostMachine } from '../../cluster/testbed/hosts/machine.ts';
import { systemClock } from '../../src/os/clock.ts';
import type { ClusterStatus } from '../../src/api/client/client.ts';
import { BatonError } from '../../src/lib/errors.ts';
import { holdsWithin, Obstacle, sleep, until } from '../../src/lib/waiting.ts';
import { nameOf, PATIENCE_MS, type Fleet } from './fleet.ts';
import { measureIdle } from './meters.ts';
import type { Series, Settling } from './result.ts';

/** A cluster that is healthy only for a moment has not settled. */
const STEADY_MS = 10_000;

const statusOf = ({ api }: Fleet): Promise<ClusterStatus> =>
  api.call('getStatus', { brief: true, quick: true });

function followerOf({ testbed: { hosts } }: Fleet, leader: HostMachine): HostMachine {
  return hosts[0] === leader ? hosts[1] : hosts[0];
}

/**
 * From the kill of the leader's process to the response of a cold start.
 * @param index of a function that was never called
 */
export async function failoverMs(fleet: Fleet, index: number): Promise<number> {
  const leader = await fleet.untilHealthy();
  const url = `https://${followerOf(fleet, leader).address}:8080/function/${nameOf(index % fleet.functions)}`;
  const ca = readFileSync(fleet.testbed.authorityFile);
  await leader.kill('control-plane');
  const beganMs = performance.now();
  const [response] = (await once(get(url, { ca, agent: false }), 'response')) as [IncomingMessage];
  response.resume();
  if (response.statusCode === 200) return Math.round(performance.now() - beganMs);
  throw new BatonError('unavailable', `the cold start during a failover got ${response.statusCode}`);
}

/**
 * From the kill of a follower until its next process has applied the log. This includes the supervisor's
 * pause.
 */
export async function restartMs(fleet: Fleet): Promise<number> {
  const follower = followerOf(fleet, await fleet.untilHealthy());
  const before = await statusOf(fleet);
  const killed = before.replicas.find(({ id }) => id === follower.replica);
  await follower.kill('control-plane');
  const beganMs = performance.now();
  const isBack = async (): Promise<boolean> =>
    (await statusOf(fleet)).replicas.some(
      ({ id, pid, appliedIndex }) =>
        id === follower.replica && pid !== killed?.pid && appliedIndex >= before.commitIndex,
    );
  await until(systemClock, isBack, { what: 'the replica is back', everyMs: 100, timeoutMs: PATIENCE_MS });
  return Math.round(performance.now() - beganMs);
}

export async function settle(
  fleet: Fleet,
  { watchMs, burstMs, loops }: NonNullable<Series['settling']>,
  say: (line: string) => void,
): Promise<Settling> {
  const { hosts } = fleet;
  const leader = await fleet.untilHealthy();
  const { term: firstTerm } = await statusOf(fleet);
  say(`watching ${hosts.length} idle hosts …`);
  await sleep(systemClock, watchMs);
  const { term: idleTerm } = await statusOf(fleet);
  say('a burst of CPU load …');
  // In the hosts' own cgroups, whose weight would otherwise shield baton. For timeout(1), 0 means no limit.
  const loop = `timeout ${burstMs / 1_000} sh -c 'while :; do :; done' &\n`;
  if (burstMs > 0) await Promise.all(hosts.map((host) => host.shell(`${loop.repeat(loops)}wait`)));
  const [healthyMs, afterBurst] = await Promise.all([
    steadyAfterMs(fleet),
    measureIdle(hosts, leader, STEADY_MS),
  ]);
  return {
    hosts: hosts.length,
    watchMs,
    idleElections: idleTerm - firstTerm,
    burstMs,
    burstElections: (await statusOf(fleet)).term - idleTerm,
    healthyMs,
    afterBurst,
  };
}

/** The time until the cluster is healthy, and then stays so in one term. Null: that did not happen. */
async function steadyAfterMs(fleet: Fleet): Promise<number | null> {
  const beganMs = performance.now();
  let sinceMs = beganMs;
  let healthyTerm: number | undefined;
  const isSteady = async (): Promise<boolean> => {
    const status = await fleet.health();
    const term = status instanceof Obstacle ? undefined : status.term;
    if (term === undefined || term !== healthyTerm) sinceMs = performance.now();
    healthyTerm = term;
    return performance.now() - sinceMs >= STEADY_MS;
  };
  const hasSettled = await holdsWithin(systemClock, isSteady, { everyMs: 1_000, timeoutMs: PATIENCE_MS });
  return hasSettled ? Math.round(sinceMs - beganMs) : null;
}
