/** Log lines of a function, followed by cursor. */
import { useMemo } from 'preact/hooks';
import { get, withQuery, type api } from './api.ts';
import { Memory } from './memory.ts';
import { useRepeated, type Loaded } from './poll.ts';
import { hasReturned } from './router.ts';
import { useStore } from './store.ts';
import { token } from './token.ts';

const KEPT_LINES = 1_000;
/** While the user reads, no line is dropped. At this number, no more are fetched. */
const HELD_LINES = 5_000;
/** Clocks of hosts differ. */
const SLACK_MS = 60_000;

export interface LogQuery {
  readonly function: string;
  readonly callId?: string;
  readonly search?: string;
  readonly sinceMs?: number | undefined;
  readonly untilMs?: number | undefined;
}

export interface Logs {
  readonly rows: readonly api.LogLine[];
  readonly gaps: readonly api.LogGap[];
  /** Lines before `rows` are not shown. */
  readonly hasOlder: boolean;
  /** For new lines. */
  readonly newer: readonly api.LogCursor[];
  /** For the search for older lines, while it goes on. */
  readonly older: readonly api.LogCursor[] | undefined;
  readonly more: boolean;
}

/** Shared by the fetching and the view of one query. */
export interface Reading {
  logs: Logs | undefined;
  /** The user is reading, so the lines must keep their places. */
  isHeld: boolean;
}

const readings = new Memory<Reading>();

/** Other gaps are lines that are out of reach. */
export const isLost = ({ lines, fromMs }: api.LogGap): boolean => lines > 0 || fromMs > 0;

export const isBehind = ({ rows }: Logs): boolean => rows.length >= HELD_LINES;

/**
 * Reads back from the newest line until it has enough, and then follows. After Back, it continues with the
 * lines that it had.
 */
export function useLogs(query: LogQuery): Loaded<Logs> & { readonly reading: Reading } {
  const key = withQuery('', { ...query });
  const reading = useMemo(
    () => readings.set(key, (hasReturned() && readings.get(key)) || { logs: undefined, isHeld: false }),
    [key, useStore(token)],
  );
  const { data = reading.logs, error } = useRepeated<Logs>(
    key,
    async () => (reading.logs = await nextLogs(query, reading)),
    ({ more }) => (more ? 50 : query.callId === undefined ? 1_000 : 2_000),
  );
  return { data: error?.isFinal ? undefined : data, error, reading };
}

async function nextLogs(query: LogQuery, reading: Reading): Promise<Logs> {
  const { logs } = reading;
  if (logs !== undefined && isBehind(logs) && reading.isHeld) return { ...logs, more: false };
  const before = logs !== undefined && isBehind(logs) ? undefined : logs;
  const isBack = before === undefined || before.older !== undefined;
  const cursor = (before?.older ?? before?.newer)?.map(({ worker, after }) => `${worker}:${after}`);
  // A worker that returns has no cursor yet, and must not begin with its oldest line.
  const shownSinceMs = !isBack && before.hasOlder ? (before.rows[0]?.wallMs ?? 0) - SLACK_MS : 0;
  const sinceMs = Math.floor(Math.max(shownSinceMs, query.sinceMs ?? 0)) || undefined;
  const page = await get<api.GetLogsReply>(
    withQuery('/v1/logs', { ...query, sinceMs, cursor, newestFirst: isBack }),
  );
  return withPage(before, page, isBack, reading.isHeld && !isBack ? Infinity : KEPT_LINES);
}

function withPage(before: Logs | undefined, page: api.GetLogsReply, isBack: boolean, kept: number): Logs {
  const parts = [before?.rows ?? [], page.rows];
  const rows = (isBack ? parts.reverse() : parts).flat().sort((a, b) => a.wallMs - b.wallMs);
  const isFull = rows.length >= KEPT_LINES;
  const keyOf = ({ worker, reason }: api.LogGap): string => `${worker} ${reason}`;
  // Discarded lines are reported once. A worker that is down is reported until it returns.
  const earlier = (before?.gaps ?? []).filter(
    (gap) => isLost(gap) && !page.gaps.some((later) => keyOf(later) === keyOf(gap)),
  );
  return {
    rows: rows.slice(-kept),
    gaps: [...earlier, ...page.gaps],
    hasOlder: before?.hasOlder === true || rows.length > kept || (isBack && isFull && page.more),
    newer: isBack ? (before?.newer ?? page.ends) : page.cursors,
    older: isBack && page.more && !isFull ? page.cursors : undefined,
    more: page.more,
  };
}
