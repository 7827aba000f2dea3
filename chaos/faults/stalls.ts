/**
 * Data planes and workers that are stopped for a while: shorter than any timeout, or longer than leases and
 * the suspicion interval.
 */
import type { Prng } from '../../src/lib/prng.ts';
import { drawn } from '../draw.ts';
import type { Play } from '../play.ts';

const STOPPED_MS = { least: 300, spread: 4_500 };

/** SIGSTOP and SIGCONT of a data plane or a worker. Callers of a stopped data plane wait. */
export async function suspendMember(
  play: Play,
  id: string,
  random: Prng,
  range: Parameters<typeof drawn>[1] = STOPPED_MS,
): Promise<void> {
  const { stage } = play;
  const kind = stage.ids('worker').includes(id) ? 'worker-pause' : 'data-plane-pause';
  await play.fault(kind, id, async () => {
    const pid = await stage.suspend(id);
    const stoppedMs = drawn(random, range);
    await stage.pause(stoppedMs);
    await stage.wake(id);
    return `pid ${pid} stopped for ${stoppedMs} ms`;
  });
  await stage.untilServing();
}
