/**
 * Decides the ticks of one schedule, the times at which it calls its function (ADR 38). The leader's
 * schedule.ts carries out each step. The state is a cursor in the store of asynchronous calls, which leaders
 * replace by compare-and-set. A tick that is more than `limits.tickGraceMs` late counts as missed (a new
 * leader measures that from the beginning of its term). The cursor can move back, because a clock that was
 * ahead must not silence the schedule.
 *
 * To enqueue a tick is to store its asynchronous call. A tick overlaps if the previous tick's call has not
 * ended, and is then skipped by default. The grace is `limits.tickGraceMs`.
 *
 *   TK1  A tick is decided once: the cursor passes it in the same write that chooses to enqueue or skip it.
 *   TK2  A tick that was chosen is enqueued before the cursor moves again, by this leader or a later one.
 *   TK3  The cursor moves back only over ticks that were never enqueued.
 *   TK4  As an exception to TK1 and TK3, a schedule that keeps its interval runs a tick again when the clock
 *        passes its time again.
 */
import { limits } from '../../lib/limits.ts';
import { MAX_SKEW_MS } from '../clock/cluster-time.ts';
import type { Schedule, SchedulePolicy } from '../model/functions/trigger.ts';

/**
 * A tick waits at most this long for a previous call that a failover has delayed, counted from the tick's
 * time or from the later beginning of the leader's term. That is below the grace, so that it is not missed by
 * waiting.
 */
const HOLD_MS = (limits.tickGraceMs * 2) / 3;
const HOLD_POLL_MS = 50;
/**
 * The cursor moves back into a gap only if some gap ends at least this far ahead of the clock.
 */
const REWIND_MS = 10_000;
/**
 * A tick runs again only if the clock is further behind the cursor than this (TK4). The clocks of two leaders
 * may differ by as much, and a failover must repeat no tick.
 */
const REPEAT_MS = 2 * MAX_SKEW_MS;
/** A cursor keeps this many of its latest gaps, and as many of the longest among the others. */
const MAX_GAPS = 4;
/** A cursor keeps at most this many decided spans. */
const MAX_DECIDED = 16;

/** The times of a schedule's ticks. All times are wall-clock milliseconds. */
export interface Timetable {
  /** Returns the first tick after this time, or Infinity if there is none. */
  after(timeMs: number): number;
  /** Returns the last tick before this time, or -Infinity if there is none. */
  before(timeMs: number): number;
}

/** A period that excludes its start, and includes its end. */
type Span = readonly [fromMs: number, toMs: number];

export interface Cursor {
  /** All ticks up to here are decided. */
  readonly atMs: number;
  /** The last tick that was chosen. Without `call`, it may not be enqueued yet (TK2). */
  readonly chosen?: { readonly tickMs: number; readonly call?: string | undefined } | undefined;
  /** With `missed: all`, the end of the last outage. Ticks up to here are not skipped for an overlap. */
  readonly catchUpMs?: number | undefined;
  /**
   * The spans in which no tick was enqueued, in their order: before the schedule began, and where ticks were
   * dropped as missed. A clock that jumped ahead looks like an outage, and may return there.
   */
  readonly gaps?: readonly Span[] | undefined;
  /** A further gap, in a cursor that an earlier release has stored. */
  readonly gap?: Span | undefined;
  /** The spans that were decided before the cursor moved back. */
  readonly decided?: readonly Span[] | undefined;
  /** How often the cursor has moved back. It distinguishes the calls of a tick that runs again (TK4). */
  readonly rewinds?: number | undefined;
}

export interface Situation {
  readonly nowMs: number;
  readonly leadingSinceMs: number;
  /** When the call of the last chosen tick was enqueued, if that call has not ended. */
  readonly openSinceMs: number | undefined;
  /** The schedule runs a tick again when the clock is set back and passes the tick's time again (TK4). */
  readonly keepsInterval: boolean;
}

export type Step =
  | { readonly kind: 'wait'; readonly untilMs: number }
  /** Enqueue the tick's call, then store the cursor with its id. */
  | { readonly kind: 'enqueue'; readonly tickMs: number }
  /**
   * Store the cursor. `missedFromMs` is the first of the ticks that it drops after an outage, and `skippedMs`
   * is a tick that overlaps.
   */
  | {
      readonly kind: 'move';
      readonly cursor: Cursor;
      readonly missedFromMs?: number;
      readonly skippedMs?: number;
    };

/**
 * Whether the schedule keeps an interval, instead of having fixed times of day. That is so if its seconds,
 * minutes or hours have a wildcard or a step. Changes of daylight saving time are handled by the same
 * distinction.
 */
export function isInterval(schedule: Schedule): boolean {
  if ('every' in schedule || schedule.cron === '@hourly') return true;
  return schedule.cron
    .split(/\s+/)
    .slice(0, -3)
    .some((field) => /[*?/]/.test(field));
}

/**
 * Returns the end of the decided ticks that the clock is about to pass, or undefined if the clock's next tick
 * is undecided.
 */
export function decidedUntil(cursor: Cursor, timetable: Timetable, nowMs: number): number | undefined {
  if (cursor.atMs > nowMs) return cursor.atMs;
  if (cursor.decided === undefined) return undefined;
  const tickMs = timetable.after(nowMs);
  return cursor.decided.find(([fromMs, toMs]) => fromMs < tickMs && tickMs <= toMs)?.[1];
}

/** Returns the first undecided tick after `afterMs`. */
export function nextTick(
  { atMs, decided = [] }: Cursor,
  timetable: Timetable,
  afterMs: number = atMs,
): number {
  let tickMs = timetable.after(Math.max(atMs, afterMs));
  for (const [fromMs, toMs] of decided) if (fromMs < tickMs && tickMs <= toMs) tickMs = timetable.after(toMs);
  return tickMs;
}

/** Returns the schedule's next step: to wait, to enqueue a tick, or to store a new cursor. */
export function nextStep(cursor: Cursor, policy: SchedulePolicy, timetable: Timetable, now: Situation): Step {
  const { chosen, catchUpMs = 0 } = cursor;
  const { nowMs } = now;
  if (chosen !== undefined && chosen.call === undefined) return { kind: 'enqueue', tickMs: chosen.tickMs };
  const rewound = rewind(cursor, nowMs) ?? (now.keepsInterval ? rewindOverDecided(cursor, nowMs) : undefined);
  if (rewound !== undefined)
    return { kind: 'move', cursor: { ...rewound, rewinds: (cursor.rewinds ?? 0) + 1 } };
  // A new leader needs time for the ticks that its election has delayed.
  const judgedMs = nowMs - now.leadingSinceMs < limits.tickGraceMs ? now.leadingSinceMs : nowMs;
  let tickMs = nextTick(cursor, timetable);
  // A decided tick runs again only on time, never as a missed one (TK4).
  if (now.keepsInterval && cursor.decided !== undefined)
    tickMs = Math.min(tickMs, timetable.after(Math.max(cursor.atMs, judgedMs - limits.tickGraceMs)));
  if (tickMs > nowMs) return { kind: 'wait', untilMs: tickMs };
  if (judgedMs - tickMs > limits.tickGraceMs) {
    const atMs = lastDropped(policy, timetable, nowMs);
    if (tickMs <= atMs) return { kind: 'move', cursor: dropUntil(cursor, atMs), missedFromMs: tickMs };
    if (policy.missed === 'all' && tickMs > catchUpMs)
      return { kind: 'move', cursor: { ...cursor, catchUpMs: nowMs } };
  }
  const overlaps = policy.overlap === undefined && tickMs > catchUpMs;
  if (!overlaps || chosen === undefined || now.openSinceMs === undefined)
    return { kind: 'move', cursor: { ...cursor, atMs: tickMs, chosen: { tickMs } } };
  // The previous call has not ended. If it was enqueued late, or waited for this leader, it still gets its
  // whole interval before this tick is skipped.
  const fairMs = Math.max(now.openSinceMs + tickMs - chosen.tickMs, now.leadingSinceMs + HOLD_MS);
  if (nowMs < Math.min(fairMs, Math.max(tickMs, now.leadingSinceMs) + HOLD_MS))
    return { kind: 'wait', untilMs: nowMs + HOLD_POLL_MS };
  return { kind: 'move', cursor: { ...cursor, atMs: tickMs }, skippedMs: tickMs };
}

/** Returns the time up to which ticks get no call after an outage. */
function lastDropped({ missed }: SchedulePolicy, timetable: Timetable, nowMs: number): number {
  if (missed === 'all') return nowMs - limits.missedTicksMs;
  return missed === 'none' ? nowMs - limits.tickGraceMs : timetable.before(nowMs + 1) - 1;
}

const inOrder = (spans: readonly Span[]): Span[] => spans.toSorted(([a], [b]) => a - b);
const lengthOf = ([fromMs, toMs]: Span): number => toMs - fromMs;
const gapsOf = ({ gaps = [], gap }: Cursor): readonly Span[] =>
  gap === undefined ? gaps : inOrder([...gaps, gap]);

/** Moves the cursor over missed ticks, and records them as a gap. */
function dropUntil(cursor: Cursor, atMs: number): Cursor {
  const all: Span[] = [...gapsOf(cursor), [cursor.atMs, atMs]];
  const longest = all
    .slice(0, -MAX_GAPS)
    .sort((a, b) => lengthOf(b) - lengthOf(a))
    .slice(0, MAX_GAPS);
  return { ...cursor, atMs, gap: undefined, gaps: inOrder([...longest, ...all.slice(-MAX_GAPS)]) };
}

/**
 * Moves the cursor back into a gap that lies ahead of the clock (TK3). Otherwise a clock that was a year
 * ahead would silence the schedule for a year.
 */
function rewind(cursor: Cursor, nowMs: number): Cursor | undefined {
  const gaps = gapsOf(cursor);
  if (!gaps.some(([, toMs]) => toMs - nowMs >= REWIND_MS)) return undefined;
  const ahead = gaps.filter(([, toMs]) => toMs > nowMs);
  const atMs = Math.max(nowMs, ahead[0]?.[0] ?? nowMs);
  const between = ahead.map(([, toMs], i): Span => [toMs, ahead[i + 1]?.[0] ?? cursor.atMs]);
  return {
    atMs,
    chosen: cursor.chosen,
    gaps: gaps.filter(([fromMs]) => fromMs < atMs).map(([fromMs, toMs]) => [fromMs, Math.min(toMs, atMs)]),
    decided: bounded(inOrder([...(cursor.decided ?? []), ...between]), atMs),
  };
}

/**
 * Moves the cursor back over decided ticks (TK4). Otherwise the correction of a clock that was hours ahead
 * for a long time would silence the schedule for those hours.
 */
function rewindOverDecided({ atMs, chosen, gaps, decided = [] }: Cursor, nowMs: number): Cursor | undefined {
  if (atMs - nowMs <= REPEAT_MS) return undefined;
  return { atMs: nowMs, chosen, gaps, decided: bounded(inOrder([...decided, [nowMs, atMs]]), nowMs) };
}

/**
 * Limits the number of spans by joining neighbours, which loses the ticks between them. It first joins those
 * that the cursor has passed, and then the closest ones ahead of it.
 */
function bounded(spans: readonly Span[], atMs: number): readonly Span[] {
  if (spans.length <= MAX_DECIDED) return spans;
  const costs = spans.map(([, toMs], i) => {
    const nextMs = spans[i + 1]?.[0] ?? Infinity;
    if (nextMs <= atMs) return 0;
    return toMs <= atMs ? Infinity : nextMs - toMs;
  });
  const at = costs.indexOf(Math.min(...costs));
  const ends = spans.slice(at, at + 2).flat();
  return bounded(spans.toSpliced(at, 2, [Math.min(...ends), Math.max(...ends)]), atMs);
}
