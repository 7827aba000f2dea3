/**
 * The rules for long responses and sessions. The scenario `sessions` and the simulator both record such a
 * history.
 */
import { verdict, type Verdict } from './verdict.ts';

/** `early`: a normal end without the response's last event. `left`: its client has disconnected. */
export type StreamEnd = 'complete' | 'early' | 'error' | 'left';

export interface EndedStream {
  readonly function: string;
  /** `session`: the subscription of a session. */
  readonly kind: 'response' | 'call' | 'subscription' | 'session';
  readonly sentMs: number;
  readonly endedMs: number;
  readonly end: StreamEnd;
}

/** A request of a session that has an open subscription. */
export interface SessionRequest {
  readonly function: string;
  readonly openedMs: number;
  readonly endedMs: number;
  /** It failed, or reached another sandbox. */
  readonly isLost: boolean;
}

export interface Deployment {
  readonly function: string;
  readonly beganMs: number;
  readonly endedMs: number;
}

export interface SessionsHistory {
  readonly streams: EndedStream[];
  readonly sessionRequests: SessionRequest[];
  readonly deployments: Deployment[];
  /** Observations that contradict a rule, by its name. */
  readonly faults: Record<'shrinks' | 'max' | 'returns' | 'follows' | 'unblocked' | 'zero', string[]>;
}

export interface SessionTimes {
  readonly graceMs: number;
  readonly timeoutMs: number;
}

/** The clocks of the clients and of the data planes run at slightly different rates. */
const DRIFT = 0.98;

export function judgeSessions(history: SessionsHistory, times: SessionTimes): Record<string, Verdict> {
  const { streams, sessionRequests, deployments, faults } = history;
  const deployedWithin = (name: string, fromMs: number, toMs: number): boolean =>
    deployments.some((one) => one.function === name && one.endedMs >= fromMs && one.beganMs <= toMs);
  const work = streams.filter(({ kind }) => kind === 'response' || kind === 'call');
  const cut = work.filter(({ end }) => end === 'early' || end === 'error');
  const isTooSoon = ({ function: name, sentMs, endedMs }: EndedStream): boolean =>
    endedMs - sentMs < DRIFT * times.timeoutMs ||
    !deployedWithin(name, sentMs, endedMs - DRIFT * times.graceMs);
  const closed = streams.filter(
    (one) =>
      one.kind === 'session' && one.end !== 'left' && !deployedWithin(one.function, one.sentMs, one.endedMs),
  );
  const lost = sessionRequests.filter(
    (one) => one.isLost && !deployedWithin(one.function, one.openedMs, one.endedMs),
  );
  return {
    honest: verdict(
      [...work.filter(({ end }) => end === 'early').map(describe), ...lacking(cut, 'response was cut')],
      `${cut.length} cut responses and calls ended with an error`,
    ),
    uncut: verdict(
      [...cut.filter(isTooSoon).map(describe), ...lacking(work, 'response ended')],
      `none of ${work.length} was cut by falling load, or before its grace and its timeout`,
    ),
    sessions: verdict(
      [
        ...lost.map((one) => `a session of ${one.function} was lost at ${Math.round(one.endedMs)} ms`),
        ...closed.map(describe),
        ...lacking(sessionRequests, 'session sent a request'),
      ],
      `${sessionRequests.length} requests of sessions; only deployments ended one`,
    ),
    shrinks: verdict(faults.shrinks, 'the functions shrank under overlapping streams'),
    max: verdict(faults.max, 'max held, with surplus sandboxes'),
    returns: verdict(faults.returns, 'no caller waited when the load returned'),
    follows: verdict(faults.follows, 'subscribers followed each deployment'),
    unblocked: verdict(faults.unblocked, 'no endless response kept a replaced sandbox'),
    zero: verdict(faults.zero, 'the functions returned to zero'),
  };
}

function describe({ function: name, kind, end, sentMs, endedMs }: EndedStream): string {
  const how = end === 'early' ? 'as if complete' : 'with an error';
  return `a ${kind} of ${name} ended ${how} at ${Math.round(endedMs)} ms, after ${Math.round(endedMs - sentMs)} ms`;
}

/** A rule without any case has not been checked. */
const lacking = (cases: readonly unknown[], what: string): string[] =>
  cases.length === 0 ? [`no ${what}`] : [];
