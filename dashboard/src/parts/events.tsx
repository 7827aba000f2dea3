import type { VNode } from 'preact';
import { get, withQuery, type api } from '../lib/api.ts';
import { withoutEarlierProgress } from '../lib/events.ts';
import { clock, dateTime } from '../lib/format.ts';
import { useRepeated } from '../lib/poll.ts';
import { Badge, Card, Cut, type Tone } from './layout.tsx';
import { Await, Empty } from './states.tsx';
import { Steady } from './steady.tsx';

const KEPT = 100;
const TONES: readonly (readonly [kinds: RegExp, tone: Tone])[] = [
  [/failed|gone|exited|dead|no-capacity|refused/, 'bad'],
  [/silent|stepped-down|skipped|draining|rolled-back/, 'warn'],
  [/leading|reconciled|transferred/, 'accent'],
];

/**
 * Newest first. It keeps the events of a leader that has died.
 * @param props.name of a function; omitted: all events
 */
export function Events({ name }: { name?: string }): VNode {
  const events = useRepeated<api.ListEventsReply>(
    name ?? '',
    async (before) => {
      const query = { function: name, limit: KEPT, after: before?.seq, afterTerm: before?.term };
      const page = await get<api.ListEventsReply>(withQuery('/v1/events', query));
      const rows = withoutEarlierProgress([...page.rows.toReversed(), ...(before?.rows ?? [])]);
      return { ...page, rows: rows.slice(0, KEPT) };
    },
    () => (name === undefined ? 1_000 : 3_000),
  );
  return (
    <Card title="Events">
      <Await of={events}>
        {({ rows }) =>
          rows.length === 0 ? (
            <Empty icon="clock" title="No recent events" />
          ) : (
            <Steady rows={rows.map(itemOf)} noun="event">
              {(items) => (
                <ol class="events" tabIndex={0} aria-label="Latest events">
                  {items}
                </ol>
              )}
            </Steady>
          )
        }
      </Await>
      {events.data?.rows.length === KEPT && <Cut>These are the last {KEPT} events.</Cut>}
    </Card>
  );
}

function itemOf({ term, seq, wallMs, kind, subject, message }: api.Event): VNode {
  return (
    <li key={`${term}.${seq}`}>
      <time title={`${dateTime(wallMs)}, term ${term}`}>{clock(wallMs)}</time>
      <Badge tone={TONES.find(([kinds]) => kinds.test(kind))?.[1] ?? 'plain'}>{kind}</Badge>
      <p>
        <b>{subject}</b> {message}
      </p>
    </li>
  );
}
