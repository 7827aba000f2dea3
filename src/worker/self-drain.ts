/**
 * The first step of the stop of an ephemeral worker, one that then leaves the cluster for good. worker.ts has
 * the worker drain itself, as with `baton drain`: the leader moves its sandboxes by starting replacements on
 * other workers. This file waits for that drain. The leader shows the progress by sending a count of the
 * sandboxes that can still move.
 */
import type { WorkerCore } from '../core/worker/worker-core.ts';
import { until } from '../lib/waiting.ts';
import type { WorkerPorts } from './config.ts';

const POLL_MS = 100;
/** The longest wait for the leader's next count, which is long enough for a failover. */
const ANSWER_MS = 8_000;
/**
 * The longest wait for the drain. It is longer than a caller's subscription (a response that stays open) may
 * last after its sandbox's endpoint has been withdrawn.
 */
const LIMIT_MS = 600_000;

/**
 * Resolves when the worker has no sandbox left, or none that the leader can move. It also gives up if the
 * leader is silent, and after `LIMIT_MS`.
 * @param onWait is called with the number of sandboxes that can still move, about once a second
 */
export async function untilDrained(
  { clock, bus }: Pick<WorkerPorts, 'clock' | 'bus'>,
  core: WorkerCore,
  onWait: (sandboxes: number) => void,
): Promise<void> {
  const startMs = clock.now();
  let answeredMs = startMs;
  const hasEnded = (): boolean => {
    const nowMs = clock.now();
    const movable = core.takeMovable();
    if (movable === 0 || core.isEmpty) return true;
    if (movable !== undefined) {
      answeredMs = nowMs;
      onWait(movable);
    }
    // A worker without a connection to NATS does not wait for a first count.
    const isCutOff = answeredMs === startMs && !bus.status().up;
    return isCutOff || nowMs - answeredMs >= ANSWER_MS || nowMs - startMs >= LIMIT_MS;
  };
  await until(clock, hasEnded, { everyMs: POLL_MS });
}
