/**
 * A step of a worker's stop, which worker.ts takes before it ends the sandboxes. The worker reports that it
 * is leaving, so that its sandboxes get no new requests. They keep running until their asynchronous calls
 * have ended. The leader's replies to the heartbeats give the number of sandboxes that may still run a call.
 */
import type { WorkerCore } from '../core/worker/worker-core.ts';
import { sleep, until } from '../lib/waiting.ts';
import type { WorkerPorts } from './config.ts';

/**
 * The time in which the report that the worker is leaving should reach every data plane through the leader,
 * also on a busy machine.
 */
const NOTICE_MS = 100;
/**
 * A count of zero is trusted only after this time from the start of the wait. A call may have just begun, and
 * the leader learns of it only with the next report of the data plane that runs it.
 */
const REPORT_MS = 300;
/** The wait for the leader's first count is short, because there may be no leader. */
const FIRST_ANSWER_MS = 1_000;
/** The wait for each further count is long enough for a failover. */
const NEXT_ANSWER_MS = 8_000;

interface Stopping {
  readonly core: WorkerCore;
  /** The longest time to wait for the calls. */
  readonly limitMs: number;
  /** Makes the worker send the reports that its core has produced. */
  readonly flush: () => void;
  /** Is called with the number of sandboxes that have calls, about once a second. */
  readonly onWait: (sandboxes: number) => void;
}

/**
 * Announces that the worker is leaving, and waits until no call runs, the leader is silent, no sandbox is
 * left, or `limitMs` has passed.
 * @returns the last time at which a call ran, or else the start of the wait
 */
export async function leaveAfterCalls(
  { clock, bus }: Pick<WorkerPorts, 'clock' | 'bus'>,
  { core, limitMs, flush, onWait }: Stopping,
): Promise<number> {
  const startMs = clock.now();
  let busyMs: number | undefined;
  const announce = (): void => {
    // The leader responds to each heartbeat with a count, and `leave` makes the next heartbeat due early.
    // That is done only at first. Later heartbeats are sent at their usual interval.
    if (clock.now() - startMs < FIRST_ANSWER_MS) core.leave();
    flush();
  };
  const attempt = (): number | undefined => {
    const nowMs = clock.now();
    const sandboxes = core.takeRunningCalls();
    if (sandboxes !== undefined && sandboxes > 0) {
      busyMs = nowMs;
      onWait(sandboxes);
    }
    const isSilent =
      busyMs === undefined
        ? !bus.status().up || nowMs - startMs >= FIRST_ANSWER_MS
        : nowMs - busyMs >= NEXT_ANSWER_MS;
    const hasEnded = sandboxes === 0 && nowMs - startMs >= REPORT_MS;
    if (hasEnded || isSilent || core.isEmpty || nowMs - startMs >= limitMs) return busyMs ?? startMs;
    announce();
    return undefined;
  };
  announce();
  await sleep(clock, NOTICE_MS);
  return until(clock, attempt, { everyMs: NOTICE_MS });
}
