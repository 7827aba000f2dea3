/** The retained revisions, the differences between two of them, and rollback. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { functionPath, post, withQuery, type api } from '../../lib/api.ts';
import { count, duration } from '../../lib/format.ts';
import { useAction, usePoll } from '../../lib/poll.ts';
import { hrefWith, setQuery, usePlace } from '../../lib/router.ts';
import { Audit } from '../../parts/audit.tsx';
import { Confirmation } from '../../parts/confirmation.tsx';
import { ActionButton, Badge, Card, Table } from '../../parts/layout.tsx';
import { Await, Empty, ErrorNotice, Notice } from '../../parts/states.tsx';
import { Author } from './author.tsx';
import type { TabProps } from './tab.ts';
import { ErrorRate, TrafficSplit } from './traffic.tsx';

interface Rollback {
  readonly to: number;
  /** As the user saw the function: a deployment since then makes the rollback fail. */
  readonly from: number;
  readonly ifGeneration: number;
}

export function Revisions({ fn, metrics }: TabProps): VNode {
  const [asked, setAsked] = useState<Rollback>();
  const rollback = useAction(async ({ to, ifGeneration }: Rollback) => {
    const path = withQuery(`${functionPath(fn.name)}/rollback`, { ifGeneration });
    const { laggards } = await post<api.RouteFunctionReply>(path, { to });
    return { to, late: laggards.join(', ') };
  });
  const figures = metrics.data?.rows[0]?.revisions ?? [];
  return (
    <>
      <ErrorNotice error={rollback.error} />
      {rollback.isBusy && <Notice tone="warn">Moving the traffic…</Notice>}
      {rollback.data && (
        <Notice tone={rollback.data.late ? 'warn' : 'good'}>
          All traffic was moved to revision {rollback.data.to}.
          {rollback.data.late &&
            ` ${rollback.data.late} did not confirm in time and may still serve the previous one.`}
        </Notice>
      )}
      <Card title="Revisions">
        <TrafficSplit fn={fn} metrics={metrics} />
        <Table
          columns={['Revision', 'Traffic', '~Requests', '~Errors', '~p99', '~Changes', '~Deployed', 'Action']}
        >
          {fn.revisions.toReversed().map((one) => {
            const { number, traffic, tags, changes, origin } = one;
            const total = figures.find(({ revision }) => revision === number)?.metrics?.total;
            const ask = (): void => setAsked({ to: number, from: fn.revision, ifGeneration: fn.generation });
            return (
              <tr key={number}>
                <th scope="row">
                  <a href={hrefWith({ to: number, from: undefined })}>Revision {number}</a>{' '}
                  {tags.map((tag) => (
                    <Badge key={tag} tone="accent">
                      {tag}
                    </Badge>
                  ))}
                  <small class="narrow">
                    <Author of={one} />
                  </small>
                </th>
                <td class="number">{traffic} %</td>
                <td class="wide number">{count(total?.requests ?? 0)}</td>
                <td class="wide number">
                  {total?.requests ? <ErrorRate of={total} period="total" metrics={metrics} /> : '–'}
                </td>
                <td class="wide number">{total?.requests ? duration(total.p99Ms) : '–'}</td>
                <td class="wide">
                  <code>{changes.join(', ')}</code>
                </td>
                <td class="wide" title={origin}>
                  <Author of={one} />
                </td>
                <td class="actions">
                  {traffic < 100 && (
                    <ActionButton isBusy={rollback.isBusy} onClick={ask}>
                      {number > fn.revision ? 'Promote' : 'Roll back'}
                    </ActionButton>
                  )}
                </td>
              </tr>
            );
          })}
        </Table>
      </Card>
      <Comparison fn={fn} />
      <Audit name={fn.name} />
      {asked && (
        <Confirmation
          question={`Send all traffic of ${fn.name} to revision ${asked.to}?`}
          action="Move traffic"
          onConfirm={() => rollback.run(asked)}
          onClose={() => setAsked(undefined)}
        >
          {asked.from !== asked.to && <Diff name={fn.name} from={asked.from} to={asked.to} />}
        </Confirmation>
      )}
    </>
  );
}

function Comparison({ fn: { name, revisions } }: Pick<TabProps, 'fn'>): VNode {
  const { query } = usePlace();
  const to = Number(query['to']) || (revisions.at(-1)?.number ?? 0);
  const from = Number(query['from']) || (revisions.findLast(({ number }) => number < to)?.number ?? 0);
  const choice = (label: string, key: string, value: number): VNode => (
    <label class="muted">
      {label}{' '}
      <select
        value={`${value}`}
        onChange={({ currentTarget }) => setQuery({ from, to, [key]: currentTarget.value })}
      >
        {value === 0 && <option value="0">Nothing</option>}
        {revisions.map(({ number }) => (
          <option key={number} value={`${number}`}>
            Revision {number}
          </option>
        ))}
      </select>
    </label>
  );
  return (
    <Card title="Differences" tools={[choice('From', 'from', from), choice('to', 'to', to)]}>
      <Diff name={name} from={from} to={to} />
    </Card>
  );
}

function Diff({ name, from, to }: { name: string; from: number; to: number }): VNode {
  const diff = usePoll<api.RevisionDiff>(withQuery(`${functionPath(name)}/diff`, { from, to }), 60_000);
  return (
    <Await of={diff}>
      {({ rows }) =>
        rows.length === 0 ? (
          <Empty icon="logs" title="No differences" />
        ) : (
          <div class="diff">
            {rows.map(({ key, before, after }) => (
              <div key={key}>
                {before !== undefined && (
                  <del>
                    {key}: {before}
                  </del>
                )}
                {after !== undefined && (
                  <ins>
                    {key}: {after}
                  </ins>
                )}
              </div>
            ))}
          </div>
        )
      }
    </Await>
  );
}
