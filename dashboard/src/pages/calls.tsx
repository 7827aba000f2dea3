/** Asynchronous calls: backlogs, next ticks, recent calls and dead letters. */
import type { VNode } from 'preact';
import { functionPath, withQuery, type api } from '../lib/api.ts';
import { count, dateTime, duration, memory, MIB, relative } from '../lib/format.ts';
import { usePoll, type Loaded } from '../lib/poll.ts';
import { href, hrefWith, usePlace } from '../lib/router.ts';
import type { Status } from '../lib/status.ts';
import { CallState } from '../parts/call-state.tsx';
import { Badge, Card, Choices, Cut, PageHead, Stat, Time } from '../parts/layout.tsx';
import { Await, Empty, Message, NoSuchPage, Notice } from '../parts/states.tsx';
import { Table } from '../parts/table.tsx';
import { QueueUsage } from './queue-usage.tsx';
import { RetryButton } from './retry.tsx';

/** The API's overview has no more backlogs or triggers. */
const OVERVIEW_ROWS = 20;

export function CallsPage({ status }: { status: Status }): VNode {
  const name = usePlace().query['function'];
  // The overview and the usage are just empty for a function that does not exist.
  const { error } = usePoll<api.FunctionMessage>(name ? functionPath(name) : undefined, 10_000);
  return error?.isBadLink ? <NoSuchPage error={error} /> : <Calls name={name} status={status} />;
}

function Calls({ name, status }: { name: string | undefined; status: Status }): VNode {
  const queue = status.data?.queue;
  const overview = usePoll<api.CallsOverview>(withQuery('/v1/calls-overview', { function: name }));
  const { total, deadLetters, triggers = [] } = overview.data ?? {};
  const tick = triggers.find(({ next }) => next.length > 0);
  return (
    <>
      <PageHead title="Calls">
        {name && (
          <p class="muted">
            of <a href={href(['functions', name])}>{name}</a> · <a href={href(['calls'])}>Show all</a>
          </p>
        )}
      </PageHead>
      {queue?.isProblem && (
        <Notice tone="bad">
          <Message of={queue} />
        </Notice>
      )}
      <dl class="stats five">
        <Stat
          label="Waiting"
          value={total ? count(total.waiting) : '–'}
          note={total?.oldestAgeMs ? `oldest due ${duration(total.oldestAgeMs)} ago` : 'none is overdue'}
        />
        <Stat label="Running" value={total ? count(total.running) : '–'} />
        <Stat
          label="Dead letters"
          value={deadLetters === undefined ? '–' : count(deadLetters)}
          tone={deadLetters ? 'bad' : 'plain'}
        />
        <Stat
          label="Next tick"
          value={tick?.next[0] ? relative(tick.next[0]) : '–'}
          note={tick?.function ?? ''}
        />
        <Stat
          label="Queue storage"
          value={queue ? memory(queue.bytes / MIB) : '–'}
          note={queue?.maxBytes ? `of ${memory(queue.maxBytes / MIB)}` : ''}
        />
      </dl>
      <div class="columns">
        <Backlogs overview={overview} />
        <Ticks overview={overview} />
      </div>
      <CallList />
      <QueueUsage name={name} />
    </>
  );
}

function Backlogs({ overview }: { overview: Loaded<api.CallsOverview> }): VNode {
  return (
    <Card title="Backlog">
      <Await of={overview}>
        {({ backlogs }) =>
          backlogs.length === 0 ? (
            <Empty icon="calls" title="No backlog">
              No call is waiting or running.
            </Empty>
          ) : (
            <Table noun="backlog" columns={['Function', 'Waiting', 'Running', 'Oldest']}>
              {backlogs.map(({ function: name, calls }) => (
                <tr key={name}>
                  <th scope="row">
                    <a href={href(['calls'], { function: name })}>{name}</a>{' '}
                    {calls?.paused && <Badge tone="warn">paused</Badge>}
                  </th>
                  <td class="number">{count(calls?.waiting ?? 0)}</td>
                  <td class="number">{count(calls?.running ?? 0)}</td>
                  <td class="number">{calls?.oldestAgeMs ? duration(calls.oldestAgeMs) : '–'}</td>
                </tr>
              ))}
            </Table>
          )
        }
      </Await>
      {overview.data?.backlogs.length === OVERVIEW_ROWS && <Cut>These are the {OVERVIEW_ROWS} largest.</Cut>}
    </Card>
  );
}

/** Triggers have no ids, and their order changes with each tick. */
function keyOf(triggers: readonly api.TriggerState[], at: number): string {
  const names = triggers.slice(0, at + 1).map(({ function: name, trigger }) => `${name} ${trigger}`);
  return `${names[at]} ${names.filter((name) => name === names[at]).length}`;
}

function Ticks({ overview }: { overview: Loaded<api.CallsOverview> }): VNode {
  return (
    <Card title="Next ticks">
      <Await of={overview}>
        {({ triggers }) =>
          triggers.length === 0 ? (
            <Empty icon="clock" title="No schedules">
              Add one with the function key <code>triggers</code>.
            </Empty>
          ) : (
            <Table noun="trigger" columns={['Function', 'Trigger', 'Next']}>
              {triggers.map(({ function: name, trigger, next, problem }, at) => (
                <tr key={keyOf(triggers, at)}>
                  <th scope="row">
                    <a href={href(['calls'], { function: name })}>{name}</a>
                  </th>
                  <td>
                    {trigger}
                    {problem && <small class="bad">{problem}</small>}
                  </td>
                  <td class="number">
                    {next[0] ? (
                      <>
                        <Time at={next[0]} />
                        <small>{dateTime(next[0])}</small>
                      </>
                    ) : (
                      '–'
                    )}
                  </td>
                </tr>
              ))}
            </Table>
          )
        }
      </Await>
      {overview.data?.triggers.length === OVERVIEW_ROWS && <Cut>These are the next {OVERVIEW_ROWS}.</Cut>}
    </Card>
  );
}

function CallList(): VNode {
  const { function: name, failed, before } = usePlace().query;
  const isFailed = failed !== undefined;
  const calls = usePoll<api.ListCallsReply>(
    withQuery('/v1/calls', { function: name, failed: isFailed, before, limit: 25 }),
    4_000,
  );
  const filters = [
    ['All', hrefWith({ failed: false, before: undefined }), !isFailed],
    ['Dead letters', hrefWith({ failed: true, before: undefined }), isFailed],
  ] as const;
  return (
    <Card
      title="Recent calls"
      subject={before ?? name}
      tools={<Choices label="Filter" kind="segments" items={filters} />}
    >
      <Await of={calls}>
        {({ rows, before: older }) => (
          <>
            {rows.length === 0 ? (
              <NoCalls isFailed={isFailed} />
            ) : (
              <Table
                noun="call"
                columns={['Call', 'State', '~Attempts', '~Last error', '~Created', 'Action']}
              >
                {rows.map((call) => (
                  <tr key={call.id}>
                    <th scope="row">
                      <a href={href(['calls', call.id])}>
                        {call.function} <code class="muted">{call.id.slice(-8)}</code>
                      </a>
                    </th>
                    <td>
                      <CallState state={call.state} />
                    </td>
                    <td class="wide number">{call.attempts}</td>
                    <td class="wide">{call.error}</td>
                    <td class="wide number">
                      <Time at={call.createdAt} />
                    </td>
                    <td class="actions">{call.state === 'failed' && <RetryButton call={call} />}</td>
                  </tr>
                ))}
              </Table>
            )}
            {(before !== undefined || older > 0) && (
              <footer>
                {before && (
                  <a class="button" href={hrefWith({ before: undefined })}>
                    Newest
                  </a>
                )}
                {older > 0 && (
                  <a class="button" href={hrefWith({ before: older })}>
                    Older
                  </a>
                )}
              </footer>
            )}
          </>
        )}
      </Await>
    </Card>
  );
}

function NoCalls({ isFailed }: { isFailed: boolean }): VNode {
  return isFailed ? (
    <Empty icon="calls" title="No dead letters">
      A call that has used all its attempts appears here.
    </Empty>
  ) : (
    <Empty icon="calls" title="No calls yet" command="baton invoke --async NAME">
      The cluster stores an asynchronous call, and retries it if it fails.
    </Empty>
  );
}
