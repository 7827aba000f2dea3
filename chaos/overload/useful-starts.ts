/** The phases in which further sandboxes do help, so that a worker must not hold them back. */
import { POLL_MS } from '../../cluster/testbed/testbed.ts';
import { systemClock } from '../../src/os/clock.ts';
import { holdsWithin } from '../../src/lib/waiting.ts';
import type { Play } from '../play.ts';
import type { IdleHost, Scaling } from '../verifiers/overload.ts';
import { sandboxesOf } from '../views.ts';
import { Callers } from './callers.ts';
import { deleteFunction, deployCopy } from './functions.ts';

const WAITING = { sandboxes: 10, takesMs: 1_000 } as const;
/**
 * A constant number of open requests asks for no further sandbox, so the starts on the busy host must move.
 */
const BUSY = { requests: 12, beforeUncordonMs: 6_000 } as const;
const GIVE_UP_MS = 20_000;

/** Undefined: the condition did not hold in time. */
async function timeUntil({ stage, chronicle }: Play, condition: () => boolean): Promise<number | undefined> {
  const beganMs = chronicle.now();
  const polling = { everyMs: POLL_MS, timeoutMs: GIVE_UP_MS, signal: stage.signal };
  return (await holdsWithin(systemClock, condition, polling))
    ? Math.round(chronicle.now() - beganMs)
    : undefined;
}

/** A function that only waits scales by its load on one follower's host, and by `min` on the other's. */
export async function scaleWaitingFunction(play: Play): Promise<Scaling> {
  const { stage, chronicle, observer } = play;
  const { sandboxes, takesMs } = WAITING;
  const [first, second] = stage
    .ids('worker')
    .filter((_, i) => stage.ids('replica')[i] !== chronicle.leader.id);
  const keys = { concurrency: 1, env: { TAKES_MS: String(takesMs) } };
  const names = ['waits-by-load', 'waits-by-min'] as const;
  const [byLoad, byMin] = names;
  const callers = new Callers(play, byLoad);
  play.say('scaling a function that only waits');
  try {
    await play.deploy([byLoad], { selector: { host: first }, ...keys });
    await play.deploy([byMin], { selector: { host: second }, min: sandboxes, ...keys });
    callers.keepBusy(byLoad, sandboxes);
    const [byLoadMs, byMinMs] = await Promise.all(
      names.map((name) => timeUntil(play, () => sandboxesOf(observer, name).length >= sandboxes)),
    );
    await callers.stop();
    await Promise.all(names.map((name) => deleteFunction(play, name)));
    return { sandboxes, byLoadMs, byMinMs };
  } finally {
    callers.close();
  }
}

/**
 * The handler saturates the first host, and the second one is idle.
 * @param last `load`: the idle host is available from the start. `uncordon`: only after the busy host has got
 *   all starts
 */
export async function reachIdleHost(
  play: Play,
  callers: Callers,
  last: 'load' | 'uncordon',
): Promise<IdleHost> {
  const { stage, observer, chronicle } = play;
  const [busy = '', idle = '', spare = ''] = stage.ids('worker');
  const name = `handler-${last}`;
  const cordon = (worker: string, on: boolean): Promise<unknown> =>
    stage.api.call('setCordon', { worker, on });
  play.say(`an idle host after the ${last}`);
  await Promise.all([cordon(idle, true), cordon(spare, true)]);
  await deployCopy(play, 'handler', name, { min: 1 });
  if (last === 'load') await cordon(idle, false);
  const over = chronicle.fault('idle', idle);
  callers.keepBusy(name, BUSY.requests);
  if (last === 'uncordon') {
    await stage.pause(BUSY.beforeUncordonMs);
    await cordon(idle, false);
  }
  const ms = await timeUntil(
    play,
    () => observer.workers.get(idle)?.ready.some(({ id }) => callers.bodies.has(id)) === true,
  );
  over(`${busy} had ${observer.workers.get(busy)?.starts.get(name)} starts`);
  await callers.stop();
  await deleteFunction(play, name);
  await cordon(spare, false);
  return { after: `the ${last}`, ms };
}
