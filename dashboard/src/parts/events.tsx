import type { ComponentChildren, VNode } from 'preact';
import { get, withQuery, type api } from '../lib/api.ts';
import { withoutEarlierProgress } from '../lib/events.ts';
import { clock, dateTime } from '../lib/format.ts';
import { useRepeated } from '../lib/poll.ts';
import { useSteady } from '../lib/steady.ts';
import { Badge, Card, type Tone } from './layout.tsx';
import { Await, Empty } from './states.tsx';

const KEPT = 100;
const TONES: readonly (readonly [kinds: RegExp, tone: Tone])[] = [
  [/failed|gone|exited|dead|no-capacity|refused/, 'bad'],
  [/silent|stepped-down|skipped|draining|rolled-back/, 'warn'],
  [/leading|reconciled|transferred/, 'accent'],
];

/** Newest first. It keeps the events of a leader that has died. @param props.name of a function; omitted: all events */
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
            <EventList>
              {rows.map(({ term, seq, wallMs, kind, subject, message }) => (
                <li key={`${term}.${seq}`}>
                  <time title={`${dateTime(wallMs)}, term ${term}`}>{clock(wallMs)}</time>
                  <Badge tone={TONES.find(([kinds]) => kinds.test(kind))?.[1] ?? 'plain'}>{kind}</Badge>
                  <p>
                    <b>{subject}</b> {message}
                  </p>
                </li>
              ))}
            </EventList>
          )
        }
      </Await>
    </Card>
  );
}

function EventList({ children }: { children: ComponentChildren }): VNode {
  const { rows, handlers } = useSteady(children);
  return (
    <ol class="events" tabIndex={0} aria-label="Latest events" {...handlers}>
      {rows}
    </ol>
  );
}
