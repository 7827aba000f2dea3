/**
 * Processes that are killed or stopped under traffic, and run again. Each fault returns evidence that it
 * happened, waits for the expected reaction, and repairs.
 */
import type { DataPlaneUrls } from '../../cluster/testbed/testbed.ts';
import type { Prng } from '../../src/lib/prng.ts';
import { isBatonError } from '../../src/lib/errors.ts';
import { drawn, pick } from '../draw.ts';
import { isSandbox } from '../proc.ts';
import type { Play } from '../play.ts';
import { tableOf } from '../views.ts';

/** Bound of the wait for the expected reaction; its duration is measured elsewhere. */
const FOLLOW_TIMEOUT_MS = 30_000;
const DOWN_MS = { least: 300, spread: 1_500 } as const;
/** How long the stopped leader stays stopped after another replica leads. */
const STOPPED_MS = { least: 700, spread: 2_300 } as const;

/** kill -9 of the leader; it restarts after another replica leads. */
export async function killLeader(play: Play, random: Prng): Promise<void> {
  const { stage, chronicle } = play;
  const { id, term } = chronicle.leader;
  await play.fault('leader-kill', id, async () => {
    const [pid] = await stage.kill(id);
    const next = await play.untilLeaderAfter(term, FOLLOW_TIMEOUT_MS);
    await stage.pause(drawn(random, DOWN_MS));
    const again = await stage.start(id);
    return `pid ${pid} killed, ${next.id} leads term ${next.term}, restarted as ${again}`;
  });
  await stage.untilWhole(FOLLOW_TIMEOUT_MS);
}

/**
 * SIGSTOP of the leader until another one has led for a while; when it continues, it must step down at once.
 */
export async function suspendLeader(play: Play, random: Prng): Promise<void> {
  const { stage, chronicle } = play;
  const { id, term } = chronicle.leader;
  await play.fault('leader-pause', id, async () => {
    const pid = await stage.suspend(id);
    const next = await play.untilLeaderAfter(term, FOLLOW_TIMEOUT_MS);
    await stage.pause(drawn(random, STOPPED_MS));
    await stage.wake(id);
    await stage.until(`${id} follows`, FOLLOW_TIMEOUT_MS, async () => {
      const status = await stage.status(id);
      return (
        status !== undefined &&
        status.term >= next.term &&
        (status.term > next.term || status.role !== 'leader')
      );
    });
    return `pid ${pid} stopped in term ${term}, resumed in term ${next.term} of ${next.id}`;
  });
  await stage.untilWhole(FOLLOW_TIMEOUT_MS);
}

/** An operator transfers leadership: another replica leads, and the old leader becomes a follower. */
export function transferLeader(play: Play): Promise<void> {
  return transferLeaderTo(play, '');
}

/** @param to empty: the leader chooses. With a name, a repeated call cannot transfer it twice */
export async function transferLeaderTo(play: Play, to: string): Promise<void> {
  const { stage, chronicle, observer } = play;
  const { id, term } = chronicle.leader;
  await play.fault('leader-transfer', id, async () => {
    const next = await stage.until('another replica leads', FOLLOW_TIMEOUT_MS, async () => {
      observer.read();
      const found = chronicle.leaderAfter(term);
      // A transfer may be refused or time out: an operator repeats it.
      if (found === undefined)
        await stage.replica(id).client.call('transferLeadership', { to }).catch(orAgain);
      return found;
    });
    return `${next.id} leads term ${next.term}`;
  });
  await stage.untilWhole(FOLLOW_TIMEOUT_MS);
}

function orAgain(error: unknown): void {
  if (!isBatonError(error)) throw error;
}

/** kill -9 of NATS servers, started again after a while. */
export async function killNats(play: Play, ids: readonly string[], random: Prng): Promise<void> {
  const { stage } = play;
  await play.fault('nats-kill', ids.join(', '), async () => {
    const pids = await stage.kill(...ids);
    await stage.pause(drawn(random, STOPPED_MS));
    const again = await Promise.all(ids.map((id) => stage.start(id)));
    return `pids ${pids.join(', ')} killed, restarted as ${again.join(', ')}`;
  });
  await stage.untilServing();
}

/** SIGSTOP of NATS servers: connections stay open, and what was sent meanwhile arrives late. */
export async function suspendNats(play: Play, ids: readonly string[], random: Prng): Promise<void> {
  const { stage } = play;
  await play.fault('nats-pause', ids.join(', '), async () => {
    const pids = await Promise.all(ids.map((id) => stage.suspend(id)));
    const stoppedMs = drawn(random, STOPPED_MS);
    await stage.pause(stoppedMs);
    await Promise.all(ids.map((id) => stage.wake(id)));
    return `pids ${pids.join(', ')} stopped for ${stoppedMs} ms`;
  });
  await stage.untilServing();
}

/** kill -9 of a data plane: its open requests fail, and no others. */
export async function killDataPlane(play: Play, random: Prng): Promise<void> {
  const { stage } = play;
  const id = pick(random, stage.ids('data-plane'));
  await play.fault('data-plane-kill', id, async () => {
    const [pid] = await stage.kill(id);
    await stage.pause(drawn(random, DOWN_MS));
    return `pid ${pid} killed, restarted as ${await stage.start(id)}`;
  });
}

/** kill -9 of a worker that has sandboxes: no data plane keeps their endpoints. */
export async function killWorker(play: Play, random: Prng): Promise<void> {
  const { stage, observer } = play;
  observer.read();
  const busy = [...observer.workers].filter(([, { ready }]) => ready.length > 0);
  const [id, record] = pick(random, busy);
  await play.fault('worker-kill', id, async () => {
    const lost = new Set(record.ready.map((sandbox) => sandbox.id));
    const [pid] = await stage.kill(id);
    await untilWithdrawn(play, lost);
    return `pid ${pid} killed with ${lost.size} sandboxes, restarted as ${await stage.start(id)}`;
  });
  await stage.untilServing();
}

/** @returns when the last data plane was seen without them, in the time of the chronicle */
export async function untilWithdrawn(
  { stage, chronicle }: Play,
  sandboxes: ReadonlySet<string>,
  from: readonly DataPlaneUrls[] = stage.dataPlanes,
): Promise<number> {
  await stage.until('no data plane has an endpoint of a killed sandbox', FOLLOW_TIMEOUT_MS, async () => {
    const tables = await Promise.all(from.map((dataPlane) => tableOf(stage, dataPlane)));
    return tables.every((table) => table?.endpoints.every(({ sandbox }) => !sandboxes.has(sandbox)) === true);
  });
  return chronicle.now();
}

/** kill -9 of one sandbox: its worker reports it, and every data plane drops its endpoint. */
export async function crashSandbox(play: Play, random: Prng): Promise<void> {
  const { stage, observer } = play;
  observer.read();
  const warm = [...observer.workers.values()]
    .flatMap((worker) => worker.ready.map((sandbox) => ({ worker, sandbox })))
    .filter(({ sandbox }) => play.warmFunctions.includes(sandbox.function));
  const { worker, sandbox } = pick(random, warm);
  await play.fault('sandbox-crash', sandbox.function, async () => {
    process.kill(sandbox.pid, 'SIGKILL');
    const reason = await stage.until(`the exit of ${sandbox.id}`, FOLLOW_TIMEOUT_MS, () => {
      observer.read();
      return worker.ends.find(({ id }) => id === sandbox.id)?.reason;
    });
    await untilWithdrawn(play, new Set([sandbox.id]));
    return `pid ${sandbox.pid} of ${sandbox.id}: ${reason}`;
  });
}

/**
 * kill -9 of one template. It is not recorded as a fault, because it excuses no failed request.
 * @returns false: there is none
 */
export async function killTemplate({ stage }: Play, random: Prng): Promise<boolean> {
  const { rows } = await stage.api.call('listSandboxes', {});
  // The leader may still list one that has ended, whose pid could be another process' by now.
  const templates = rows.filter(({ id, pid, state }) => state === 'template' && isSandbox(pid, id));
  if (templates.length > 0) process.kill(pick(random, templates).pid, 'SIGKILL');
  return templates.length > 0;
}

/** SIGTERM, and a restart after the process has ended by itself. */
export async function restart(play: Play, id: string): Promise<void> {
  const { stage } = play;
  await play.fault('restart', id, async () => {
    const pid = await stage.stop(id);
    return `pid ${pid} exited, restarted as ${await stage.start(id)}`;
  });
  await stage.untilServing();
}
