/** Log lines of a function, followed by cursor. */
import type { VNode } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { get, withQuery, type api, type Query } from '../lib/api.ts';
import { clock, dateTime } from '../lib/format.ts';
import { useRepeated, type Loaded } from '../lib/poll.ts';
import { href } from '../lib/router.ts';
import { Await } from './states.tsx';

const KEPT_LINES = 1_000;
// oxlint-disable-next-line no-control-regex
const COLOR_CODES = /\u001b\[[\d;]*m/g;

export function useLogs(query: Query): Loaded<api.GetLogsReply> {
  return useRepeated<api.GetLogsReply>(
    withQuery('', query),
    async (before) => {
      const cursor = before?.cursors.map(({ worker, after }) => `${worker}:${after}`);
      const page = await get<api.GetLogsReply>(withQuery('/v1/logs', { ...query, cursor }));
      const rows = [...(before?.rows ?? []), ...page.rows].sort((a, b) => a.wallMs - b.wallMs);
      return { ...page, rows: rows.slice(-KEPT_LINES) };
    },
    ({ more }) => (more ? 50 : query['callId'] === undefined ? 1_000 : 2_000),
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
      {({ rows }) =>
        rows.length === 0 ? (
          <p class="muted padded">The workers have no log lines with this call id.</p>
        ) : (
          <LogLines rows={rows} />
        )
      }
    </Await>
  );
}
