/** A function's log, with a search and a time range. The workers search all the lines that they store. */
import type { VNode } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { useLogs, type Logs as Lines } from '../../lib/logs.ts';
import { useSettled } from '../../lib/poll.ts';
import { hrefWith, setQuery, usePlace } from '../../lib/router.ts';
import { Badge, Card, Search } from '../../parts/layout.tsx';
import { LogGaps, LogLines } from '../../parts/logs.tsx';
import { Await, Empty } from '../../parts/states.tsx';
import type { TabProps } from './tab.ts';

const RECENT = [
  ['15 min', 900_000],
  ['1 h', 3_600_000],
  ['24 h', 86_400_000],
] as const;

interface Range {
  readonly sinceMs: number | undefined;
  readonly untilMs: number | undefined;
}

/** The URL has times in UTC, so that it means the same for a colleague in another zone. */
const iso = (atMs: number): string => new Date(atMs).toISOString();

function msOf(time: string | undefined): number | undefined {
  const atMs = Date.parse(time ?? '');
  // The API takes no time before 1970, and 0 means none.
  return Number.isNaN(atMs) ? undefined : Math.max(1, atMs);
}

export function Logs({ fn: { name } }: TabProps): VNode {
  const { q = '', from, to } = usePlace().query;
  const range = { sinceMs: msOf(from), untilMs: msOf(to) };
  const query = { function: name, search: useSettled(q).trim(), ...range };
  const loaded = useLogs(query);
  const isLive = loaded.data !== undefined && loaded.error === undefined;
  const state = loaded.data?.older ? 'searching' : (range.untilMs ?? Infinity) > Date.now() && 'live';
  return (
    <Card title="Logs" tools={<Search label="Search lines and call ids" />}>
      <div class="time-range">
        <TimeRange {...range} />
        {isLive && state && (
          <Badge tone={state === 'live' ? 'good' : 'accent'}>
            <i class="dot" />
            {state}
          </Badge>
        )}
      </div>
      <Await key={Object.values(query).join()} of={loaded}>
        {(logs) => (
          <>
            {logs.rows.length > 0 ? (
              <LogLines logs={logs} reading={loaded.reading} name={name} />
            ) : (
              <NoLines isSearching={logs.older !== undefined} search={query.search} range={range} />
            )}
            <LogGaps logs={logs} earlier={earlierOf(logs, range)} />
          </>
        )}
      </Await>
    </Card>
  );
}

/**
 * Lines of one millisecond may lie on both sides of the cut, so that millisecond is shown again, unless it
 * fills the page.
 */
function earlierOf({ rows }: Lines, { untilMs = Infinity }: Range): string {
  return hrefWith({ to: iso(Math.min(Math.ceil(rows[0]?.wallMs ?? 0), untilMs - 1)) });
}

function NoLines(props: { isSearching: boolean; search: string; range: Range }): VNode {
  const { sinceMs, untilMs } = props.range;
  if (props.isSearching) return <Empty icon="search" title="Searching older lines…" />;
  if ((sinceMs ?? untilMs) !== undefined)
    return (
      <Empty icon="search" title="No line matches">
        {(sinceMs ?? 0) > (untilMs ?? Infinity)
          ? 'This time range ends before it begins.'
          : 'Only this time range was searched.'}
      </Empty>
    );
  return props.search === '' ? (
    <Empty icon="logs" title="No output yet">
      Lines that the function writes to stdout or stderr appear here.
    </Empty>
  ) : (
    <Empty icon="search" title="No line matches">
      All stored lines were searched.
    </Empty>
  );
}

function TimeRange({ sinceMs, untilMs }: Range): VNode {
  const since = (ms: number): void => setQuery({ from: iso(Date.now() - ms), to: undefined });
  return (
    <>
      <TimeField label="From" atMs={sinceMs} onTime={(atMs) => setQuery({ from: atMs && iso(atMs) })} />
      {/* The range includes the whole second that the field shows. */}
      <TimeField label="To" atMs={untilMs} onTime={(atMs) => setQuery({ to: atMs && iso(atMs + 999) })} />
      <div class="tools" role="group" aria-label="Recent lines">
        {RECENT.map(([title, ms]) => (
          <button key={title} aria-label={`Last ${title}`} onClick={() => since(ms)}>
            {title}
          </button>
        ))}
        <button onClick={() => setQuery({ from: undefined, to: undefined })}>All time</button>
      </div>
    </>
  );
}

/** In the browser's time zone, like the lines. */
function TimeField(props: {
  label: string;
  atMs: number | undefined;
  onTime: (atMs: number | undefined) => void;
}): VNode {
  const { atMs } = props;
  const field = useRef<HTMLInputElement>(null);
  // A field that is being edited has no value while it is incomplete, and writing that back would clear it.
  useLayoutEffect(() => {
    if (field.current === null || field.current === document.activeElement) return;
    field.current.value = atMs ? iso(atMs - 60_000 * new Date(atMs).getTimezoneOffset()).slice(0, 19) : '';
  }, [atMs]);
  return (
    <label class="muted">
      {props.label}
      <input
        ref={field}
        type="datetime-local"
        step={1}
        max="9999-12-31T23:59:59"
        onChange={({ currentTarget }) => props.onTime(msOf(currentTarget.value))}
      />
    </label>
  );
}
