/** Freezes a sandbox once it is idle, and checks it after it was thawed. */
import { systemClock } from '../../os/clock.ts';
import { BatonError, explain } from '../../lib/errors.ts';
import { limits } from '../../lib/limits.ts';
import { until, type Attempt } from '../../lib/waiting.ts';
import type { ResumeRequest } from '../../ports/sandbox-driver.ts';
import type { Clock } from '../../ports/system.ts';
import type { Activity } from '../../runtime/protocol.ts';
import type { Enclosure } from './place.ts';
import { isReady, statusAt } from './start/readiness.ts';
import type { SandboxLifecycle } from './sandbox-lifecycle.ts';
import type { Shim } from './javascript/shim-channel.ts';

const POLL_MS = 25;
const STOPPING = 'it is stopping';

/** A sandbox that has started. */
export interface Pausable {
  readonly lifecycle: SandboxLifecycle;
  readonly place: Enclosure | undefined;
  /** Undefined: it is a program. */
  readonly shim: Shim | undefined;
  /** The channel to a program that has the worker's Python modules. */
  readonly python?: Shim;
  readonly port: number | undefined;
  /** Where the worker reaches it, as in a URL; without a port, the path of its unix socket. */
  readonly host?: string | undefined;
}

/** @returns why it is not frozen; undefined: it is */
export async function freezeWhenIdle(
  sandbox: Pausable,
  graceMs: number,
  clock: Clock,
): Promise<string | undefined> {
  const { lifecycle, place } = sandbox;
  if (sandbox.shim === undefined && process.platform !== 'linux')
    return 'a program’s connections are visible only on Linux';
  const obstacle = (await untilIdle(sandbox, graceMs, clock)) ?? (await prepare(sandbox));
  if (!lifecycle.isStaying || place === undefined) return STOPPING;
  if (obstacle !== undefined) return obstacle;
  try {
    await place.freeze(lifecycle.firstId);
  } catch (error) {
    return explain(error);
  }
  return lifecycle.isStaying ? undefined : STOPPING;
}

/** Undefined: it is a program without hooks. */
const hooksOf = ({ shim, python }: Pausable): Shim | undefined =>
  shim ?? (python?.hasHooks ? python : undefined);

/** Runs the function's `beforeFreeze`. @returns why it must not be frozen */
async function prepare(sandbox: Pausable): Promise<string | undefined> {
  const hooks = hooksOf(sandbox);
  if (hooks === undefined) return undefined;
  const activity = await within(limits.resumeMs, sandbox, hooks.inspect('beforeFreeze'));
  if (activity === undefined) return `beforeFreeze did not finish within ${limits.resumeMs} ms`;
  return activity.hasHookFailed ? 'beforeFreeze failed' : undefined;
}

/**
 * Data planes have closed their idle connections. Those that stay open are streams, which only a drain ends
 * in good order.
 */
async function untilIdle(sandbox: Pausable, graceMs: number, clock: Clock): Promise<string | undefined> {
  const beganMs = clock.now();
  const attempt = async (): Promise<Attempt<string | true>> => {
    if (!sandbox.lifecycle.isStaying) return STOPPING;
    const activity = await within(beganMs + graceMs - clock.now() + POLL_MS, sandbox, activityOf(sandbox));
    if (activity === undefined) return 'it does not respond';
    if (!activity.hasConnections && !activity.hasWork) return true;
    const waitedMs = clock.now() - beganMs;
    if (activity.hasConnections && waitedMs >= Math.min(limits.pauseIdleMs, graceMs / 2))
      return 'it has open connections';
    return waitedMs >= graceMs - Math.min(limits.pauseIdleMs, graceMs / 2) && 'it has pending work';
  };
  const outcome = await until(clock, attempt, { everyMs: POLL_MS });
  return outcome === true ? undefined : outcome;
}

async function activityOf({
  shim,
  place,
  port,
}: Pausable): Promise<Pick<Activity, 'hasConnections' | 'hasWork'>> {
  if (shim !== undefined) return shim.inspect();
  return { hasConnections: port !== undefined && (await place?.useOf(port)) !== undefined, hasWork: false };
}

/**
 * `afterResume` must succeed, and then the sandbox must pass the check at its `ready` path, if it has one.
 * @throws BatonError `timeout` or `trial-failed`
 */
export async function thawAndCheck(sandbox: Pausable, request: ResumeRequest): Promise<void> {
  sandbox.place?.thaw();
  const withinMs = Math.min(limits.resumeMs, request.spec.startTimeoutMs ?? limits.resumeMs);
  const isWell = await within(withinMs, sandbox, wake(sandbox, request));
  if (isWell === undefined || !sandbox.lifecycle.isStaying)
    throw new BatonError('timeout', `it exited, or was not ready within ${withinMs} ms of its resume`);
  if (!isWell) throw new BatonError('trial-failed', 'afterResume failed');
}

/** @returns false: its hook has failed */
async function wake(sandbox: Pausable, request: ResumeRequest): Promise<boolean> {
  const activity = await hooksOf(sandbox)?.inspect('afterResume');
  if (activity?.hasHookFailed === true) return false;
  return untilReady(sandbox, request);
}

async function untilReady({ lifecycle, host, port }: Pausable, { name, spec }: ResumeRequest): Promise<true> {
  const path = spec.ready;
  if (path === undefined || host === undefined) return true;
  const isOver = async (): Promise<boolean> =>
    !lifecycle.isStaying || isReady(await statusAt(host, port, path, name, limits.resumeMs));
  return until(systemClock, isOver, { everyMs: POLL_MS });
}

/** Undefined: the time has passed, or the sandbox has ended. */
function within<T>(ms: number, { lifecycle }: Pausable, work: Promise<T>): Promise<T | undefined> {
  return new Promise((resolve, reject) => {
    const beganMs = performance.now();
    // A race with the sandbox's end would keep a reaction for each call, as long as the sandbox lives.
    const watch = setInterval(() => {
      if (lifecycle.isStaying && performance.now() - beganMs < ms) return;
      clearInterval(watch);
      // Timers run before pipes are read: a busy worker must not miss a response that has arrived.
      setImmediate(resolve, undefined);
    }, POLL_MS);
    void work.then(resolve, reject).finally(() => clearInterval(watch));
  });
}
