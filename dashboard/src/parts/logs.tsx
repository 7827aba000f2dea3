/** Log lines of a function, followed by cursor. */
import type { VNode } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { get, withQuery, type api, type Query } from '../lib/api.ts';
import { clock, dateTime } from '../lib/format.ts';
import { useRepeated, type Loaded } from '../lib/poll.ts';
import { href } from '../lib/router.ts';
import { Badge } from './layout.tsx';
import { Await } from './states.tsx';

const KEPT_LINES = 1_000;
const LISTED_GAPS = 5;
// oxlint-disable-next-line no-control-regex
const COLOR_CODES = /\u001b\[[\d;]*m/g;

/** Clocks of hosts differ. */
const SLACK_MS = 60_000;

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

/** Reads back from the newest line until it has enough, and then follows. */
export function useLogs(query: Query): Loaded<Logs> {
  return useRepeated<Logs>(
    withQuery('', query),
    async (before) => {
      const isBack = before === undefined || before.older !== undefined;
      const cursor = (before?.older ?? before?.newer)?.map(({ worker, after }) => `${worker}:${after}`);
      // A worker that returns has no cursor yet, and must not begin with its oldest line.
      const since = !isBack &&
        before.hasOlder && { sinceMs: `${Math.floor((before.rows[0]?.wallMs ?? SLACK_MS) - SLACK_MS)}` };
      const paging = { cursor, ...(isBack ? { newestFirst: 'true' } : since) };
      return withPage(
        before,
        await get<api.GetLogsReply>(withQuery('/v1/logs', { ...query, ...paging })),
        isBack,
      );
    },
    ({ more }) => (more ? 50 : query['callId'] === undefined ? 1_000 : 2_000),
  );
}

/** Other gaps are lines that are out of reach. */
const isLost = ({ lines, fromMs }: api.LogGap): boolean => lines > 0 || fromMs > 0;

function withPage(before: Logs | undefined, page: api.GetLogsReply, isBack: boolean): Logs {
  const parts = [before?.rows ?? [], page.rows];
  const rows = (isBack ? parts.reverse() : parts).flat().sort((a, b) => a.wallMs - b.wallMs);
  const isFull = rows.length >= KEPT_LINES;
  const keyOf = ({ worker, reason }: api.LogGap): string => `${worker} ${reason}`;
  // Discarded lines are reported once. A worker that is down is reported until it returns.
  const earlier = (before?.gaps ?? []).filter(
    (gap) => isLost(gap) && !page.gaps.some((later) => keyOf(later) === keyOf(gap)),
  );
  return {
    rows: rows.slice(-KEPT_LINES),
    gaps: [...earlier, ...page.gaps],
    hasOlder: before?.hasOlder === true || rows.length > KEPT_LINES || (isBack && isFull && page.more),
    newer: isBack ? (before?.newer ?? page.ends) : page.cursors,
    older: isBack && page.more && !isFull ? page.cursors : undefined,
    more: page.more,
  };
}

export function LogGaps({ logs: { rows, gaps, hasOlder } }: { logs: Logs }): VNode | null {
  const oldestMs = hasOlder ? (rows[0]?.wallMs ?? 0) : 0;
  const shown = gaps.filter((gap) => !isLost(gap) || gap.toMs === 0 || gap.toMs >= oldestMs);
  if (shown.length === 0 && !hasOlder) return null;
  return (
    <div class="log-gaps" role="status">
      {hasOlder && (
        <p class="muted">
          These are the last {KEPT_LINES} lines. <code>baton logs --since</code> finds older ones.
        </p>
      )}
      {shown.slice(0, LISTED_GAPS).map(({ message }) => (
        <p key={message}>
          <Badge tone="warn">missing</Badge> {message}
        </p>
      ))}
      {shown.length > LISTED_GAPS && <p>Lines are missing in {shown.length - LISTED_GAPS} more places.</p>}
    </div>
  );
}

/** Stays at the end, unless the user has scrolled up. @param props.name links each call id to this function's request */
export function LogLines({ rows, name }: { rows: readonly api.LogLine[]; name?: string }): VNode {
  const box = useRef<HTMLDivElement>(null);
  const isAtEnd = useRef(true);
  useLayoutEffect(() => {
    if (isAtEnd.current) box.current?.scrollTo(0, box.current.scrollHeight);
  });
  return (
    <div
      class="logs"
      role="log"
      aria-live="off"
      aria-label="Output"
      tabIndex={0}
      ref={box}
      onScroll={({ currentTarget: { scrollHeight, scrollTop, clientHeight } }) =>
        (isAtEnd.current = scrollHeight - scrollTop - clientHeight < 24)
      }
    >
      {rows.map(({ wallMs, sandbox, stream, text, callId }, at) => (
        <div key={at} class={stream === 'stderr' ? 'stderr' : ''}>
          <time title={`${dateTime(wallMs)}, ${sandbox}`}>{clock(wallMs)}</time>
          <span>{text.replaceAll(COLOR_CODES, '')}</span>
          {name && callId && (
            <a tabIndex={-1} href={href(['functions', name, 'requests'], { call: callId })}>
              {callId.slice(-8)}
            </a>
          )}
        </div>
      ))}
    </div>
  );
}

export function CallLogs({ name, callId }: { name: string; callId: string }): VNode {
  return (
    <Await of={useLogs({ function: name, callId })}>
      {(logs) => (
        <>
          <LogGaps logs={logs} />
          {logs.rows.length === 0 ? (
            <p class="muted padded">The workers have no log lines with this call id.</p>
          ) : (
            <LogLines rows={logs.rows} />
          )}
        </>
      )}
    </Await>
  );
}
