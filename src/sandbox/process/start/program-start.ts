/** Waits until a starting sandbox listens and is ready, and describes its progress if it is late. */
import type { SandboxSpec } from '../../../core/model/function.ts';
import { until } from '../../../lib/waiting.ts';
import type { StartRequest } from '../../../ports/sandbox-driver.ts';
import type { Clock } from '../../../ports/system.ts';
import {
  innerPidOf,
  PLAIN_CHECK,
  untilResponding,
  USUAL_CHECK,
  type ListeningProgram,
} from './first-response.ts';
import { listenersOf, type Listener } from '../inspection/listeners.ts';
import type { ListenerHosts, Place } from '../place.ts';
import type { CheckHistory } from './check-history.ts';
import { isReady, statusAt } from './readiness.ts';
import { isPortClosed, watchdogUpstream } from './watchdog.ts';

/** The interval between two checks, as a share of the time that the start has taken so far. */
const POLL_SHARE = 1 / 25;
/**
 * Each check wakes the worker. At one per millisecond, they would be most of its CPU time for a small
 * program.
 */
const MIN_POLL_MS = 4;
const MAX_POLL_MS = 50;
const POLLING = {
  everyMs: (waitedMs: number) => Math.min(MAX_POLL_MS, Math.max(MIN_POLL_MS, waitedMs * POLL_SHARE)),
};

/**
 * A `ready` path may run a slow query. The timeout doubles after this, so that no path is too slow for it.
 */
const READY_TIMEOUT_MS = 5_000;
/** Each failure may write a stack to the log. */
const AFTER_FAILURE_MS = 250;

/** An exit within this time is blamed on the check. */
const AFTER_CHECK_MS = 2_000;

const ANY_HOST = ['0.0.0.0', '[::]'];

export interface StartingProgram extends ListeningProgram {
  readonly checkHistory: CheckHistory;
  port: number | undefined;
  /** When its port was last seen closed. */
  closedMs?: number;
  /** Where the worker reaches it, as in a URL; without a port, the path of its unix socket. */
  host?: string | undefined;
  /** The status of its last response at the path that its function names as `ready`. */
  status?: number;
  /** The port that the function behind its watchdog has yet to open. */
  upstreamPort?: number | undefined;
  /** It listens, and the wait for its first response has begun. That wait has its own timeout. */
  isListening?: boolean;
}

/** @returns undefined: it has ended */
export async function untilListening(
  sandbox: StartingProgram,
  place: Place,
  port: number,
  clock: Clock,
): Promise<ListenerHosts | undefined> {
  sandbox.closedMs = clock.now();
  const attempt = async (): Promise<ListenerHosts | undefined | null> => {
    if (sandbox.lifecycle.isEnding) return null;
    const askedMs = clock.now();
    const hosts = await place.findListener(port);
    if (hosts === undefined) sandbox.closedMs = askedMs;
    return hosts;
  };
  return (await until(clock, attempt, POLLING)) ?? undefined;
}

/** For a sandbox that listens. A handler without a `ready` path needs no check: its module is loaded. */
export async function untilReady(
  sandbox: StartingProgram,
  request: StartRequest,
  clock: Clock,
): Promise<void> {
  const { lifecycle, host, port } = sandbox;
  const { ready, runtime } = request.spec;
  if (host === undefined) return;
  const upstream = watchdogUpstream(request);
  if (upstream !== undefined) {
    sandbox.upstreamPort = upstream;
    await until(clock, () => lifecycle.isEnding || !isPortClosed(innerPidOf(sandbox), upstream), POLLING);
    sandbox.upstreamPort = undefined;
  }
  if (ready === undefined) {
    if (runtime !== 'javascript' && port !== undefined)
      await untilChecked(sandbox, { host, port }, request, clock);
    return;
  }
  const beganMs = clock.now();
  sandbox.status = 0;
  const isOver = async (): Promise<boolean> => {
    if (lifecycle.isEnding) return true;
    const timeoutMs = Math.max(READY_TIMEOUT_MS, clock.now() - beganMs);
    sandbox.status = await statusAt(host, port, ready, request.name, timeoutMs);
    return isReady(sandbox.status);
  };
  const everyMs = (waitedMs: number): number =>
    sandbox.status === 0 || sandbox.status === 503 ? POLLING.everyMs(waitedMs) : AFTER_FAILURE_MS;
  await until(clock, isOver, { everyMs });
}

async function untilChecked(
  sandbox: StartingProgram,
  address: { readonly host: string; readonly port: number },
  request: StartRequest,
  clock: Clock,
): Promise<void> {
  const { lifecycle, checkHistory, closedMs = clock.now() } = sandbox;
  const known = checkHistory.of(request);
  if ((known === 'prompt' || known === 'fragile') && request.trial !== true) return;
  sandbox.isListening = true;
  if (known === 'fragile') {
    await untilResponding(sandbox, { line: PLAIN_CHECK, ...address }, request, clock);
    return;
  }
  await untilResponding(sandbox, { line: USUAL_CHECK, ...address }, request, clock);
  if (lifecycle.isEnding) return;
  const checkedMs = clock.now();
  checkHistory.responded(request, checkedMs - closedMs);
  // A server may send its status line before it parses the request.
  void lifecycle.over.then(() => {
    const isHarmed = !lifecycle.wasEnded && clock.now() - checkedMs < AFTER_CHECK_MS;
    return isHarmed && checkHistory.set(request, known === 'suspect' ? 'fragile' : 'suspect');
  });
}

export function progressOf(
  { lifecycle, port, status, upstreamPort }: StartingProgram,
  { runtime, ready, port: fixed }: SandboxSpec,
  listenHost: string,
): string {
  if (upstreamPort !== undefined) return `did not open port ${upstreamPort} of its upstream_url`;
  if (status !== undefined)
    return `returned ${status === 0 ? 'no response' : status} at ${ready}, and no 2xx or 3xx`;
  if (runtime === 'javascript') return 'did not load';
  const places = listenersOf(lifecycle.id);
  const named = fixed === undefined ? undefined : `${listenHost}:${fixed}`;
  if (places.length === 0) return `did not listen on ${named ?? '$HOST:$PORT'}`;
  const isExpected = (place: Listener): boolean =>
    place.port === (fixed ?? port) && [listenHost, ...ANY_HOST].includes(place.host);
  if (places.some(isExpected))
    return `has only just begun to listen on ${named ?? '$HOST:$PORT'}, and did not respond`;
  const expected = places.some((place) => place.port === port)
    ? `$HOST:$PORT (${listenHost}:${port})`
    : `$PORT (${port})`;
  const own = places.slice(0, 3).map((place) => `${place.host}:${place.port}`);
  return `listens on ${own.join(', ')}, but did not listen on ${named ?? expected}`;
}
