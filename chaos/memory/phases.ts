/**
 * The phases of the scenario `memory`. Each deploys functions of its own, returns its verdict, and deletes
 * them.
 */
import { kernelKills } from '../../cluster/testbed/memory-limit.ts';
import { killLeader } from '../faults/outages.ts';
import type { Play } from '../play.ts';
import { verdict, type Verdict } from '../verifiers/verdict.ts';
import { sandboxesOf } from '../views.ts';
import type { Appetite, Applications } from './applications.ts';
import type { LimitedHosts } from './hosts.ts';

const BURST = { callers: 24, ms: 20_000, loadMiB: 150, declaredMiB: 200 } as const;
const SHORT_BURST_MS = 8_000;
/** Of the rate with the right `memory` declared. */
const LEAST_SHARE = 0.8;
const IDLE = { applications: 8, loadMiB: 200 } as const;
const LEAK_MIB = 60;
/** A host has room for one of these beside its resident, and not for two. */
const LARGE_MIB = 550;
/** Long enough for a start that must not happen. */
const AFTER_LOSS_MS = 5_000;
const TIMEOUT_MS = 60_000;

export interface Scene {
  readonly play: Play;
  readonly hosts: LimitedHosts;
  readonly applications: Applications;
  /** The ids of their workers. */
  readonly hostIds: readonly [string, string, string];
}

/**
 * Runs a phase as a fault, which the pictures show.
 * @returns the processes that the kernel has killed meanwhile
 */
async function during(
  { play }: Scene,
  kind: string,
  host: string,
  act: () => Promise<void>,
): Promise<number> {
  const before = kernelKills();
  play.say(kind);
  await play.fault(kind, host, () => act().then(() => `${kernelKills() - before} kills by the kernel`));
  return kernelKills() - before;
}

function harmOf({ applications }: Scene, names: readonly string[], kills: number): string[] {
  return [
    ...(kills === 0 ? [] : [`the kernel killed ${kills} processes`]),
    ...names.flatMap((name) => {
      const failures = applications.failuresOf(name);
      if (failures[0] !== undefined)
        return [`${failures.length} requests of ${name} failed (${failures[0].failure})`];
      return applications.servedBy(name) === 0 ? [`${name} served no request`] : [];
    }),
  ];
}

async function callAtOnce(
  { play, applications }: Scene,
  names: readonly string[],
  ms: number,
): Promise<void> {
  const stops = names.map((name) => applications.keepBusy(name, BURST.callers));
  await play.stage.pause(ms);
  await Promise.all(stops.map((stop) => stop()));
}

/** The same burst on two hosts at the same time, with and without the right `memory`. */
export async function burst(scene: Scene): Promise<Verdict> {
  const { applications, hostIds } = scene;
  const [host, other] = hostIds;
  const names = ['undeclared', 'declared'];
  const appetite = { LOAD_MIB: BURST.loadMiB };
  const resources = { memoryMiB: BURST.declaredMiB };
  await applications.deploy('undeclared', appetite, { concurrency: 1, selector: { host } });
  await applications.deploy('declared', appetite, { concurrency: 1, selector: { host: other }, resources });
  const kills = await during(scene, 'burst', host, () => callAtOnce(scene, names, BURST.ms));
  await applications.delete(names);
  const [served, baseline] = [applications.servedBy('undeclared'), applications.servedBy('declared')];
  const rate = `${served} requests served, ${(served / baseline).toFixed(2)} × the ${baseline} with the memory declared`;
  return verdict([...harmOf(scene, names, kills), ...(served >= LEAST_SHARE * baseline ? [] : [rate])], rate);
}

async function shortBurst(
  scene: Scene,
  name: string,
  appetite: Appetite,
  host: string,
  beside?: () => Promise<void>,
): Promise<Verdict> {
  const { applications } = scene;
  await applications.deploy(name, appetite, { concurrency: 1, selector: { host } });
  const kills = await during(scene, name, host, async () => {
    await Promise.all([beside?.(), callAtOnce(scene, [name], SHORT_BURST_MS)]);
  });
  await applications.delete([name]);
  const sandboxes = applications.sandboxes.get(name)?.size;
  return verdict(
    harmOf(scene, [name], kills),
    `${sandboxes} sandboxes served ${applications.servedBy(name)} requests`,
  );
}

/** The burst begins as the leader dies, so the next leader knows nothing of the function's size. */
export function burstAtFailover(scene: Scene): Promise<Verdict> {
  const { play, hostIds } = scene;
  const kill = (): Promise<void> => killLeader(play, play.world.random);
  return shortBurst(scene, 'failover', { LOAD_MIB: BURST.loadMiB }, hostIds[2], kill);
}

/** The function is small when it becomes ready. */
export function growth(scene: Scene): Promise<Verdict> {
  return shortBurst(scene, 'growth', { GROWTH_MIB: BURST.loadMiB }, scene.hostIds[1]);
}

/** More applications than fit are deployed and opened once each. */
export async function idleApplications(scene: Scene): Promise<Verdict> {
  const { applications, hostIds } = scene;
  const [host] = hostIds;
  const names = Array.from({ length: IDLE.applications }, (_, i) => `idle-${i + 1}`);
  const skipped: string[] = [];
  const kills = await during(scene, 'idle', host, async () => {
    for (const name of names) {
      const why = await applications.deploy(name, { LOAD_MIB: IDLE.loadMiB }, { selector: { host } }, true);
      if (why !== '') skipped.push(`the trial of ${name} was skipped: ${why}`);
      await applications.keepBusy(name, 1)();
    }
  });
  await applications.delete(names);
  return verdict(
    [...harmOf(scene, names, kills), ...skipped],
    `${names.length} deployments had their trials`,
  );
}

/**
 * A function grows until its host is full. An idle neighbour must stop in good order, and then the kernel
 * must kill the right one.
 */
export async function leak(scene: Scene): Promise<Verdict> {
  const { play, applications, hostIds } = scene;
  const [, , host] = hostIds;
  const keys = { selector: { host } };
  await applications.deploy('sleeper', { LOAD_MIB: IDLE.loadMiB }, keys, true);
  await applications.keepBusy('sleeper', 1)();
  await applications.deploy('leaker', { LEAK_MIB }, keys);
  await during(scene, 'leak', host, async () => {
    const before = kernelKills();
    const stop = applications.keepBusy('leaker', 1);
    await play.stage.until('a kill by the kernel', TIMEOUT_MS, () => kernelKills() > before).finally(stop);
  });
  const endOf = async (name: string, kind: string): Promise<string> => {
    const query = { kinds: [kind], function: name, after: 0, afterTerm: 0 };
    return (await play.stage.api.call('listEvents', query)).rows[0]?.message ?? 'it did not stop';
  };
  const [sleeper, leaker] = [await endOf('sleeper', 'withdrawn'), await endOf('leaker', 'sandbox-gone')];
  await applications.delete(['sleeper', 'leaker']);
  const wrong = [
    ...(sleeper.startsWith('it is idle') ? [] : [`the idle neighbour: ${sleeper}`]),
    ...(leaker.includes('its host ran out of memory') ? [] : [`the leaking function: ${leaker}`]),
  ];
  return verdict(wrong, `the neighbour: ${sleeper}; the leaking function: ${leaker}`);
}

/** Each host keeps one large function, so that of the lost host fits on no other. */
export async function hostLoss(scene: Scene): Promise<Verdict> {
  const { play, hosts, applications, hostIds } = scene;
  const { stage, observer } = play;
  const [, , lost] = hostIds;
  const names = hostIds.map((_, i) => `large-${i + 1}`);
  for (const name of names) await applications.deploy(name, { LOAD_MIB: LARGE_MIB }, { min: 1 }, true);
  const pids = (name: string): string => sandboxesOf(observer, name).join();
  await stage.until('the large functions', TIMEOUT_MS, () => names.every((name) => pids(name) !== ''));
  const homeless = observer.workers.get(lost)?.ready.find((one) => names.includes(one.function))?.function;
  const others = names.filter((name) => name !== homeless);
  const before = others.map(pids).join(' ');
  const warnings = async (): Promise<string> =>
    (await stage.api.call('getStatus', {})).problems.map(({ message }) => message).join('; ');
  await stage.pause(AFTER_LOSS_MS);
  const wrong = /is lost, .* will not fit/.test(await warnings())
    ? []
    : ['status did not warn before the loss'];
  const kills = await during(scene, 'host-loss', lost, async () => {
    await stage.kill(lost);
    await stage.pause(AFTER_LOSS_MS + AFTER_LOSS_MS);
    if (!(await warnings()).includes(`${homeless} waits for memory`))
      wrong.push(`status does not name ${homeless}`);
    if (others.map(pids).join(' ') !== before) wrong.push('a function of another host lost its sandbox');
    await hosts.start(lost);
    await stage.until('the large functions', TIMEOUT_MS, () => names.every((name) => pids(name) !== ''));
  });
  await applications.delete(names);
  return verdict(
    [...wrong, ...harmOf(scene, [], kills)],
    `${homeless} waited for its host, and status named it`,
  );
}
