/** A function's charts over a time range, with its deployments and the elections as marks. */
import type { VNode } from 'preact';
import { functionPath, withQuery, type api } from '../../lib/api.ts';
import { duration, rate } from '../../lib/format.ts';
import { usePoll } from '../../lib/poll.ts';
import { hrefWith, usePlace } from '../../lib/router.ts';
import { Chart, type Mark, type Series } from '../../parts/charts.tsx';
import { Card, Choices } from '../../parts/layout.tsx';
import { Await, Notice } from '../../parts/states.tsx';
import type { TabProps } from './tab.ts';

const RANGES = [
  ['5 min', undefined, 300_000],
  ['1 h', '1h', 3_600_000],
  ['6 h', '6h', 21_600_000],
  ['24 h', '24h', 86_400_000],
] as const;
const MAX_MARKS = 200;

export function History(props: TabProps): VNode {
  const { range } = usePlace().query;
  const [, chosen, rangeMs] = RANGES.find(([, key]) => key === range) ?? RANGES[0];
  const history = usePoll<api.GetMetricsHistoryReply>(
    withQuery(`${functionPath(props.fn.name)}/history`, { rangeMs }),
    chosen === undefined ? 2_500 : 10_000,
  );
  const marks = useMarks(props);
  const choices = RANGES.map(([title, key]) => [title, hrefWith({ range: key }), key === chosen] as const);
  return (
    <>
      <div class="range">
        <span class="muted">
          {history.data && `One point for each ${duration(history.data.slotMs)}. Gaps are unknown.`}
        </span>
        <Choices label="Time range" kind="segments" items={choices} />
      </div>
      <Await of={history}>{(reply) => <Charts reply={reply} marks={marks} />}</Await>
    </>
  );
}

function useMarks({ fn, metrics }: TabProps): Mark[] {
  const audit = usePoll<api.ListAuditReply>(
    withQuery('/v1/audit', { object: fn.name, limit: MAX_MARKS }),
    10_000,
  );
  const events = usePoll<api.ListEventsReply>(
    withQuery('/v1/events', { kind: 'leading', limit: MAX_MARKS }),
    5_000,
  );
  const kept = new Set(fn.revisions.map(({ number }) => number));
  const deployments = fn.revisions.map(({ createdMs, number }) => [createdMs, `rev ${number}`] as const);
  const changes = (audit.data?.rows ?? []).flatMap(
    ({ wallMs, action, revision = 0 }): (readonly [number, string])[] => {
      if (action === 'deploy') return kept.has(revision) ? [] : [[wallMs, `rev ${revision}`] as const];
      return action === 'rollback' || action === 'traffic' ? [[wallMs, action] as const] : [];
    },
  );
  const elections = (events.data?.rows ?? []).map(({ wallMs }) => wallMs);
  // A token with a prefix gets no events of the cluster, and a busy leader drops old ones.
  if (elections.length === 0 && metrics.data) elections.push(metrics.data.historyEndMs - metrics.data.termMs);
  return [
    ...[...deployments, ...changes].map(([atMs, label]): Mark => ({ atMs, label, tone: 'plain' })),
    ...elections.map((atMs): Mark => ({ atMs, label: 'election', tone: 'warn' })),
  ];
}

function Charts({ reply, marks: all }: { reply: api.GetMetricsHistoryReply; marks: readonly Mark[] }): VNode {
  const { rows, slotMs, unanswered } = reply;
  const timesMs = rows.map(({ startMs }) => startMs + slotMs);
  const marks = all.filter(({ atMs }) => atMs >= (timesMs[0] ?? 0));
  const perSecond = (
    key: 'requests' | 'errors' | 'abandoned' | 'coldStarts',
    coverage?: string,
  ): Series['values'] =>
    rows.map((row) =>
      row.durationMs === undefined || (coverage ?? row.coverage) !== row.coverage
        ? null
        : (1_000 * (row[key] ?? 0)) / row.durationMs,
    );
  const partial = {
    label: 'At least',
    tone: 'plain',
    isDashed: true,
    values: perSecond('requests', 'partial'),
  } as const;
  const abandoned = {
    label: 'Abandoned',
    tone: 'bad',
    isDashed: true,
    values: perSecond('abandoned'),
  } as const;
  return (
    <>
      {unanswered.length > 0 && (
        <Notice tone="warn">
          No counts from {unanswered.join(', ')}: the charts may lack some requests.
        </Notice>
      )}
      <div class="columns">
        <Card title="Requests per second">
          <Chart
            label="Requests, errors, abandoned requests and cold starts per second"
            timesMs={timesMs}
            marks={marks}
            format={rate}
            series={[
              { label: 'Requests', tone: 'accent', values: perSecond('requests', 'complete') },
              ...(partial.values.some((value) => value !== null) ? [partial] : []),
              { label: 'Cold starts', tone: 'warn', values: perSecond('coldStarts') },
              ...(abandoned.values.some(Boolean) ? [abandoned] : []),
              { label: 'Errors', tone: 'bad', values: perSecond('errors') },
            ]}
          />
        </Card>
        <Card title="Latency">
          <Chart
            label="Median and 99th percentile of the latency"
            timesMs={timesMs}
            marks={marks}
            format={duration}
            series={[
              { label: 'p99', tone: 'good', values: rows.map(({ p99Ms }) => p99Ms ?? null) },
              { label: 'p50', tone: 'accent', values: rows.map(({ p50Ms }) => p50Ms ?? null) },
            ]}
          />
        </Card>
      </div>
    </>
  );
}
