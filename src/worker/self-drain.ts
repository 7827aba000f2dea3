/** The first step of an ephemeral worker's stop: it drains itself, as with `baton drain`, so that replacements are ready in advance. */
import type { WorkerCore } from '../core/worker/worker-core.ts';
import { until } from '../lib/waiting.ts';
import type { WorkerPorts } from './config.ts';

const POLL_MS = 100;
/** Long enough for a failover. */
const ANSWER_MS = 8_000;
/** Longer than a subscription may stay open after its withdrawal. */
const LIMIT_MS = 600_000;

/**
 * Ends when no sandbox is left, or when the leader cannot move the others.
 * @param onWait gets the number of sandboxes that are left, about once a second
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
    const isCutOff = answeredMs === startMs && !bus.status().up;
    return isCutOff || nowMs - answeredMs >= ANSWER_MS || nowMs - startMs >= LIMIT_MS;
  };
  await until(clock, hasEnded, { everyMs: POLL_MS });
}
