/**
 * The wait for local processes that are starting. A busy machine prolongs it, but a cluster that is stuck
 * fails as early as on an idle one.
 *
 * It lasts up to five minutes. It fails earlier if no further process has become ready for 30 s, without the
 * time in which one computes, or waits for a processor or the disk.
 */
import { systemClock } from '../../os/clock.ts';
import type { BatonError } from '../../lib/errors.ts';
import { Obstacle, until, type Attempt, type Polling } from '../../lib/waiting.ts';
import { watchActivity } from '../../os/process-activity.ts';
import { processOf } from '../processes.ts';
import type { Member } from './members.ts';

const STALL_MS = 30_000;
const LONGEST_MS = 300_000;
const SAMPLE_MS = 1_000;

interface Startup extends Omit<Polling, 'timeoutMs' | 'stallMs' | 'what'> {
  /** Time in which this holds does not count as a stall. */
  readonly isBusy: () => boolean;
  /** @param line of the last obstacle */
  readonly failure: (waitedSeconds: number, line: string) => BatonError;
}

/** One of them runs, or waits for a processor or the disk. */
export function isAnyBusy(members: readonly Pick<Member, 'directory'>[]): boolean {
  return members.some(({ directory }) => {
    const pid = processOf(directory)?.pid;
    if (pid === undefined) return false;
    const { kind } = watchActivity(pid, 'nothing')();
    return kind === 'computing' || kind === 'waiting-for-disk';
  });
}

/**
 * `until`, for as long as there is progress. An obstacle with a new line is progress, and one that returns is
 * none.
 */
export function untilStarted<T>(
  attempt: () => Promise<T | Obstacle>,
  { isBusy, failure, ...polling }: Startup,
  clock: Parameters<typeof until>[0] = systemClock,
): Promise<T> {
  const beganMs = clock.now();
  const seen = new Set<string>();
  let sampledMs = beganMs;
  let stalledMs = 0;
  const bounded = async (): Promise<Attempt<T>> => {
    // The sample comes first, because the attempt's own requests make the processes busy.
    const nowMs = clock.now();
    if (nowMs - sampledMs >= SAMPLE_MS) {
      if (!isBusy()) stalledMs += nowMs - sampledMs;
      sampledMs = nowMs;
    }
    const outcome = await attempt();
    if (!(outcome instanceof Obstacle)) return outcome;
    if (!seen.has(outcome.line)) stalledMs = 0;
    seen.add(outcome.line);
    const waitedMs = clock.now() - beganMs;
    if (stalledMs >= STALL_MS || waitedMs >= LONGEST_MS)
      throw failure(Math.round(waitedMs / 1_000), outcome.line);
    return outcome;
  };
  return until(clock, bounded, polling);
}
