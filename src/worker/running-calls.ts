/** The first step of a worker's stop: its sandboxes get no new requests, and keep running until their asynchronous calls have ended. */
import type { WorkerCore } from '../core/worker/worker-core.ts';
import { sleep, until } from '../lib/waiting.ts';
import type { WorkerPorts } from './config.ts';

/** The report that the worker is leaving has to reach every data plane through the leader, also on a busy machine. */
const NOTICE_MS = 100;
/** The leader learns of a call with the next report of its data plane. */
const REPORT_MS = 300;
/** There may be no leader. */
const FIRST_ANSWER_MS = 1_000;
/** Long enough for a failover. */
const NEXT_ANSWER_MS = 8_000;

interface Stopping {
  readonly core: WorkerCore;
  /** The longest wait. */
  readonly limitMs: number;
  readonly flush: () => void;
  /** Gets the number of sandboxes with calls, about once a second. */
  readonly onWait: (sandboxes: number) => void;
}

/** @returns the last time at which a call ran, or else the start of the wait */
export async function leaveAfterCalls(
  { clock, bus }: Pick<WorkerPorts, 'clock' | 'bus'>,
  { core, limitMs, flush, onWait }: Stopping,
): Promise<number> {
  const startMs = clock.now();
  let busyMs: number | undefined;
  const announce = (): void => {
    // The leader answers each heartbeat. Later ones come at their usual interval.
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
