import type { VNode } from 'preact';
import type { api } from '../../lib/api.ts';
import { count, counted, duration, inTheLast, memory, percent, rate, sentence } from '../../lib/format.ts';
import { slotsOf } from '../../lib/history.ts';
import { href } from '../../lib/router.ts';
import { Chart } from '../../parts/charts.tsx';
import { Events } from '../../parts/events.tsx';
import { Card, Facts, Stat } from '../../parts/layout.tsx';
import { Await } from '../../parts/states.tsx';
import type { TabProps } from './tab.ts';
import { TrafficSplit } from './traffic.tsx';

export function Overview({ fn, metrics }: TabProps): VNode {
  const { calls, name } = fn;
  return (
    <>
      <Await of={metrics}>
        {(reply) => (
          <>
            <Figures reply={reply} />
            <Charts reply={reply} />
          </>
        )}
      </Await>
      <div class="columns narrow-first">
        <Card title="Traffic" tools={<a href={href(['functions', name, 'revisions'])}>All revisions</a>}>
          <TrafficSplit fn={fn} metrics={metrics} />
          <Facts
            of={{
              Scale: sentence(fn.reason),
              'Last cold start': fn.times?.lastColdStart && duration(fn.times.lastColdStart.totalMs),
              'Asynchronous calls': (
                <a href={href(['calls'], { function: name })}>
                  {count(calls?.waiting ?? 0)} waiting, {count(calls?.running ?? 0)} running
                </a>
              ),
            }}
          />
        </Card>
        <Events name={name} />
      </div>
    </>
  );
}

function Figures({ reply }: { reply: api.ListMetricsReply }): VNode {
  const {
    recent,
    rate: perSecond = 0,
    inFlight = 0,
    queued = 0,
    ready = 0,
    starting = 0,
    memoryMib = 0,
  } = reply.rows[0]?.metrics ?? {};
  const { requests = 0, errors = 0, errorRate = 0, p50Ms = 0, p99Ms = 0, coldStarts = 0 } = recent ?? {};
  return (
    <dl class="stats">
      <Stat
        label="Requests"
        value={rate(perSecond)}
        note={`${count(inFlight)} in flight, ${count(queued)} queued`}
      />
      <Stat
        label="Error rate"
        value={percent(errorRate)}
        tone={errors > 0 ? 'bad' : 'plain'}
        note={`${counted(errors, 'error')} ${inTheLast(reply.windowMs)}`}
      />
      <Stat
        label="Latency, p99"
        value={requests > 0 ? duration(p99Ms) : '–'}
        note={
          requests > 0 ? `p50 ${duration(p50Ms)}, ${counted(coldStarts, 'cold start')}` : 'no recent requests'
        }
      />
      <Stat
        label="Sandboxes"
        value={count(ready)}
        note={`${count(starting)} starting, ${memory(memoryMib)} in use`}
      />
    </dl>
  );
}

function Charts({ reply }: { reply: api.ListMetricsReply }): VNode {
  const { rows, slotMs, historyEndMs } = reply;
  const { requests, errors, coldStarts, p50Ms, p99Ms } = rows[0]?.metrics?.history ?? {};
  const length = slotsOf(reply);
  // Positions from the end of a history.
  const slots = Array.from({ length }, (_value, at) => at - length);
  const timesMs = slots.map((at) => Math.round(historyEndMs / 1_000) * 1_000 + (at + 1) * slotMs);
  const perSecond = (counts: readonly number[] = []): number[] =>
    slots.map((at) => ((counts.at(at) ?? 0) * 1_000) / slotMs);
  const measured = (values: readonly number[] = []): (number | null)[] =>
    slots.map((at) => values.at(at) || null);
  return (
    <div class="columns">
      <Card title="Requests per second">
        <Chart
          label="Requests, errors and cold starts per second"
          timesMs={timesMs}
          format={rate}
          series={[
            { label: 'Requests', tone: 'accent', values: perSecond(requests) },
            { label: 'Cold starts', tone: 'warn', values: perSecond(coldStarts) },
            { label: 'Errors', tone: 'bad', values: perSecond(errors) },
          ]}
        />
      </Card>
      <Card title="Latency">
        <Chart
          label="Median and 99th percentile of the latency"
          timesMs={timesMs}
          format={duration}
          series={[
            { label: 'p99', tone: 'good', values: measured(p99Ms) },
            { label: 'p50', tone: 'accent', values: measured(p50Ms) },
          ]}
        />
      </Card>
    </div>
  );
}
