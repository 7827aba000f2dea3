/**
 * The only `sleep` and `until`. Roles pass their clock port, so the simulator controls their waits. All other
 * code passes `systemClock`. test/unit/house/sleeps.test.ts rejects any other sleep in src and cluster.
 *
 * `until` polls for a condition. An attempt returns its result, or `false`, `undefined` or an `Obstacle` for
 * "not yet". `until` reports the obstacle when it changes, and fails with it at the timeout:
 *
 *   const attempt = async () => {
 *     const { done, waitsFor } = await client.call('removeReplica', { id });
 *     return done || new Obstacle(waitsFor);
 *   };
 *   await until(systemClock, attempt, { everyMs: 250, timeoutMs: 60_000, signal, progress });
 *
 * `holdsWithin` returns `false` instead of failing, and `within` limits the wait for one promise. Periodic
 * work, and retries with a policy of their own, such as an ACME server's `Retry-After`, call `sleep`
 * directly.
 *
 * Other files have related tools:
 *
 * - `Slices` (slices.ts) pauses a periodic pass over a large table. A leader's service uses
 *   `Leadership.forEach` instead.
 * - `isTransient` (errors.ts) decides whether a failed call to the cluster is worth repeating.
 * - `PolledFiles` (os/polled-files.ts) follows files that may change.
 * - cli/progress/follow.ts is the loop of commands that print until Ctrl-C.
 */
import { BatonError } from './errors.ts';

/** The part of the port `Clock` that waits need. */
interface Timers {
  now(): number;
  after(delayMs: number, run: () => void): { cancel(): void };
}

/** The part of `AbortSignal` that waits need; lib compiles without the types of a runtime. */
interface Signal {
  readonly aborted: boolean;
  throwIfAborted(): void;
  addEventListener(type: 'abort', listener: () => void): void;
  removeEventListener(type: 'abort', listener: () => void): void;
}

/** Resolves after `ms`, or as soon as `signal` aborts. It never rejects. */
export function sleep(clock: Pick<Timers, 'after'>, ms: number, signal?: Signal): Promise<void> {
  if (signal?.aborted === true) return Promise.resolve();
  return new Promise((resolve) => {
    const wake = (): void => {
      signal?.removeEventListener('abort', abort);
      resolve();
    };
    const abort = (): void => {
      timer.cancel();
      wake();
    };
    const timer = clock.after(ms, wake);
    signal?.addEventListener('abort', abort);
  });
}

/** Stops waiting for `work` after `ms`; the work itself continues. @returns undefined if it is late */
export function within<T>(
  clock: Pick<Timers, 'after'>,
  ms: number,
  work: Promise<T>,
): Promise<T | undefined> {
  return new Promise((resolve, reject) => {
    const timer = clock.after(ms, () => resolve(undefined));
    void work.then(resolve, reject).finally(() => timer.cancel());
  });
}

/** The reason why an attempt has not succeeded yet. */
export class Obstacle {
  /** For `progress`; an empty line is not reported. */
  readonly line: string;
  /** Creates the error for a wait that times out at this obstacle; it may be asynchronous. */
  readonly failure: (() => unknown) | undefined;

  constructor(line: string, failure?: () => unknown) {
    this.line = line;
    this.failure = failure;
  }
}

/** A result, or "not yet". `0`, `''` and `null` are results. */
export type Attempt<T> = T | Obstacle | false | undefined;

export interface Polling {
  /** The pause between two attempts, or a function of the time since the wait began. */
  readonly everyMs: number | ((waitedMs: number) => number);
  /**
   * The limit of the whole wait; none by default. An attempt is never interrupted, and the last one follows
   * the last pause.
   */
  readonly timeoutMs?: number | undefined;
  /** The limit for one obstacle; it restarts when the line changes. */
  readonly stallMs?: number | undefined;
  /** The wait rejects with the signal's reason. */
  readonly signal?: Signal | undefined;
  /** Receives an obstacle's line when it changes. */
  readonly progress?: ((line: string) => void) | undefined;
  /** Reports the current line at this interval instead, so a short wait reports nothing. */
  readonly progressEveryMs?: number | undefined;
  /** Names the wait in the default error. */
  readonly what?: string | undefined;
}

/**
 * Repeats `attempt` until it has a result. An error that it throws ends the wait.
 * @throws at a limit, the last obstacle's `failure`, or else BatonError `timeout` with `what` and the
 *   obstacle's line
 */
export async function until<T>(
  clock: Timers,
  attempt: () => Attempt<T> | Promise<Attempt<T>>,
  polling: Polling,
): Promise<T> {
  const end = await poll(clock, attempt, polling);
  if ('result' in end) return end.result;
  const { line, failure } = end.obstacle;
  if (failure !== undefined) throw await failure();
  const parts = [polling.what, `timed out after ${end.limitMs} ms`, line];
  throw new BatonError('timeout', parts.filter(Boolean).join(': '));
}

/** `until` for a wait whose timeout is no error. @returns false if it timed out */
export async function holdsWithin(
  clock: Timers,
  condition: () => boolean | Promise<boolean>,
  polling: Pick<Polling, 'everyMs' | 'signal'> & { readonly timeoutMs: number },
): Promise<boolean> {
  return 'result' in (await poll(clock, condition, polling));
}

const UNNAMED = new Obstacle('');

async function poll<T>(
  clock: Timers,
  attempt: () => Attempt<T> | Promise<Attempt<T>>,
  { everyMs, timeoutMs = Infinity, stallMs = Infinity, signal, progress, progressEveryMs }: Polling,
): Promise<{ readonly result: T } | { readonly obstacle: Obstacle; readonly limitMs: number }> {
  const beganMs = clock.now();
  let [line, changedMs, reportedMs] = ['', beganMs, beganMs];
  for (;;) {
    signal?.throwIfAborted();
    const outcome = await attempt();
    if (outcome !== undefined && outcome !== false && !(outcome instanceof Obstacle))
      return { result: outcome };
    const obstacle = outcome instanceof Obstacle ? outcome : UNNAMED;
    const nowMs = clock.now();
    const hasChanged = obstacle.line !== line;
    if (hasChanged) [line, changedMs] = [obstacle.line, nowMs];
    if (nowMs >= beganMs + timeoutMs) return { obstacle, limitMs: timeoutMs };
    if (nowMs >= changedMs + stallMs) return { obstacle, limitMs: stallMs };
    const isDue = progressEveryMs === undefined ? hasChanged : nowMs >= reportedMs + progressEveryMs;
    if (isDue && line !== '') {
      reportedMs = nowMs;
      progress?.(line);
    }
    await sleep(clock, typeof everyMs === 'number' ? everyMs : everyMs(nowMs - beganMs), signal);
  }
}
