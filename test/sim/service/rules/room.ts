/** The room that a function may expect: all slots, less those that the guarantees leave to others. */
import {
  during,
  neighboursOf,
  span,
  TIMES,
  type AppHistory,
  type History,
  type Run,
  type Start,
  type Stream,
} from '../history.ts';
import { servingAt } from './code.ts';
import { SLACK_MS } from './rule.ts';

/** A function that has responded within this time is in use. */
const IN_USE_MS = 10_000;

/** Exemption `noRoom`. */
export function slotsAt({ scenario: { features, slots }, faults }: History, atMs: number): number {
  const missing = during(faults, atMs - SLACK_MS, atMs).filter(({ kind }) => kind !== 'failover').length;
  const workers = Math.max(0, (features.includes('twoWorkers') ? 2 : 1) - missing);
  return slots * (features.includes('quota') ? Math.min(1, workers) : workers);
}

/** Returns the sandboxes that work on a queued call or a long request. Exemption `running`. */
export const workingAt = (app: AppHistory, atMs: number): Run[] =>
  app.jobs
    .flatMap(({ attempts }) => during(attempts, atMs).map(({ by }) => by))
    .filter(({ toMs }) => atMs < toMs);

/** Returns the starts that may still keep their room, because they do not end at once. */
export const startingAt = (app: AppHistory, atMs: number): Start[] =>
  app.starts.filter(
    ({ flaw, atMs: sinceMs }) =>
      flaw !== undefined && sinceMs - SLACK_MS <= atMs && atMs <= sinceMs + TIMES.startTimeoutMs,
  );

/** Returns since when nothing has made the function scale up or replace sandboxes. */
function quietSinceMs({ faults }: History, app: AppHistory, atMs: number): number {
  const stirs = [...app.bursts, ...app.commands, ...faults, ...app.runs.map(({ fromMs }) => span(fromMs))];
  return Math.max(0, ...stirs.filter(({ fromMs }) => fromMs <= atMs).map(({ toMs }) => toMs));
}

/**
 * Returns the sandboxes whose streams may still keep them. Their grace period begins when their room is first
 * needed, or earlier if the load has fallen. Exemption `grace`.
 */
export function streamingAt(history: History, app: AppHistory, atMs: number, neededMs: number): Run[] {
  const surplusMs = quietSinceMs(history, app, atMs) + app.calmMs;
  return during(app.streams, atMs)
    .filter(({ method, sentMs, fromMs, by }) => {
      const firstNeededMs = Math.max(neededMs, by.fromMs);
      const graceEndMs = Math.min(firstNeededMs, Math.max(surplusMs, fromMs)) + TIMES.graceMs;
      // The sandbox takes new streams only until the earlier ones have had their time.
      const lastSentMs = firstNeededMs + Math.max(TIMES.graceMs, app.timeoutMs) + SLACK_MS;
      return atMs < graceEndMs || (method === 'POST' && atMs < Math.min(sentMs, lastSentMs) + app.timeoutMs);
    })
    .map(({ by }) => by);
}

/**
 * Returns the number of slots that the function need not give to a neighbour who has waited since `neededMs`.
 * @param yields when its last sandbox gives way although it is in use: if only `streams` use it, or in
 *   `turns`
 */
function keptBy(
  history: History,
  app: AppHistory,
  atMs: number,
  neededMs: number,
  yields: 'never' | 'streams' | 'turns',
): number {
  const revisions = Math.max(app.chosenAt(atMs).length, servingAt(app, atMs)?.length ?? 0);
  const streams = during(app.streams, atMs);
  // The head of a stream is no further use.
  const responses = during(app.requests, atMs - IN_USE_MS, atMs).filter(
    ({ by, fromMs, toMs }) =>
      by !== undefined && toMs <= atMs && !app.streams.some(({ sentMs }) => sentMs === fromMs),
  );
  const working = workingAt(app, atMs);
  const held = new Set([...working, ...streamingAt(history, app, atMs, neededMs)]);
  const isInGrace = ({ by }: Stream): boolean =>
    yields === 'never' || atMs < Math.max(neededMs, by.fromMs) + TIMES.graceMs;
  // Exemptions `min` and `busy`. In a quota, functions take turns, after the grace period of their streams.
  const keepsLast = streams.some(isInGrace) || (yields !== 'turns' && responses.length + working.length > 0);
  // Exemption `stays`.
  const isIrreplaceable =
    !app.canStart(app.chosenAt(atMs), span(atMs)) &&
    during(app.runs, atMs).some(({ version }) => !app.canStart([version], span(atMs)));
  if (!keepsLast && !isIrreplaceable && app.min === 0) return held.size;
  // The sandboxes that get the new requests may be others than those that are held.
  const latest = app.requests.findLast(({ by, toMs }) => by !== undefined && toMs <= atMs)?.by;
  const isLatestHeld =
    latest !== undefined && held.has(latest) && app.chosenAt(atMs).includes(latest.version);
  return held.size + revisions - Number(isLatestHeld);
}

/**
 * Returns when the function has last replaced a sandbox or begun to, if that is after `neededMs`. Exemption
 * `renewed`.
 */
function renewedMs(app: AppHistory, atMs: number, neededMs: number): number {
  if (during(app.commands, neededMs - TIMES.graceMs, atMs).length === 0) return neededMs;
  return Math.max(
    neededMs,
    ...[...app.runs, ...app.commands.map(({ fromMs }) => span(fromMs))]
      .flatMap(({ fromMs, toMs }) => [fromMs, toMs])
      .filter((ms) => ms <= atMs),
  );
}

/**
 * Returns the slots for a function whose callers have waited since `neededMs`, including those of its own
 * sandboxes.
 */
export function roomFor(history: History, app: AppHistory, atMs: number, neededMs: number): number {
  const yields = history.scenario.features.includes('quota') ? 'turns' : 'streams';
  return neighboursOf(history, app).reduce(
    (room, other) => room - keptBy(history, other, atMs, renewedMs(other, atMs, neededMs), yields),
    slotsAt(history, atMs),
  );
}

/**
 * The same for a command, which gets no turn, and waits for no start of another function. Exemption
 * `command`.
 */
export function roomForCommand(history: History, app: AppHistory, atMs: number, neededMs: number): number {
  const usedBy = (other: AppHistory): number => {
    const isScaledUp = atMs < quietSinceMs(history, other, atMs) + other.calmMs && other.bursts.length > 0;
    const running = isScaledUp ? during(other.runs, atMs).length : 0;
    const waiting = Math.min(1, during(other.requests, atMs).length);
    return (
      startingAt(other, atMs).length +
      Math.max(running, waiting, keptBy(history, other, atMs, neededMs, 'never'))
    );
  };
  return neighboursOf(history, app).reduce((room, other) => room - usedBy(other), slotsAt(history, atMs));
}

/** Returns each second of the span. */
export const secondsOf = (fromMs: number, toMs: number): number[] =>
  Array.from({ length: Math.floor((toMs - fromMs) / 1_000) + 1 }, (_, i) => fromMs + 1_000 * i);
