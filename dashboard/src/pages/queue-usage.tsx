/** Each function's use of the queue, and the actions that free it. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { defineAction, type Run } from '../lib/actions.ts';
import { functionPath, post, withQuery, type api } from '../lib/api.ts';
import { count, counted, memory, MIB } from '../lib/format.ts';
import { usePoll } from '../lib/poll.ts';
import { href } from '../lib/router.ts';
import { Confirmation } from '../parts/confirmation.tsx';
import { ActionButton, Badge, Card, Cut } from '../parts/layout.tsx';
import { Notice } from '../parts/states.tsx';
import { Table } from '../parts/table.tsx';
import { FailureToast, Toast } from '../parts/toast.tsx';

const ROWS = 10;

interface Asked {
  readonly name: string;
  readonly isPurge: boolean;
}

/** @returns the report */
async function free({ name, isPurge }: Asked): Promise<string> {
  const path = `${functionPath(name)}/calls`;
  if (isPurge) {
    const { open, results, deadLetters } = await post<api.PurgeCallsReply>(`${path}/purge`);
    return `Deleted ${counted(open, 'open call')}, ${counted(results, 'result')} and ${counted(deadLetters, 'dead letter')} of ${name}.`;
  }
  let [canceled, until] = [0, 0];
  do {
    const batch = await post<api.CancelAllCallsReply>(withQuery(`${path}/cancel`, { until }));
    canceled += batch.canceled;
    until = batch.until;
  } while (until > 0);
  return `Canceled ${counted(canceled, 'call')} of ${name}.`;
}

function Report({ input: { name, isPurge }, isBusy, data, error }: Run<Asked, string>): VNode {
  const action = `${isPurge ? 'Purging' : 'Canceling'} the calls of ${name}`;
  if (error !== undefined) return <FailureToast error={error}>{action}</FailureToast>;
  return isBusy ? <Toast tone="accent">{action}…</Toast> : <Toast tone="good">{data}</Toast>;
}

const freeing = defineAction({ name: 'free', subjectOf: ({ name }: Asked) => name, perform: free, Report });

export function QueueUsage({ name }: { name: string | undefined }): VNode {
  const { data } = usePoll<api.QueueUsage>(withQuery('/v1/calls-usage', { function: name }), 4_000);
  const [asked, setAsked] = useState<Asked>();
  return (
    <>
      {data !== undefined && data.rows.length > 0 && (
        <Card title="Use of the queue">
          {!data.complete && <Notice tone="warn">The leader is still counting.</Notice>}
          <Table
            noun="function"
            columns={['Function', 'Open', '~Results', '~Dead letters', '~Size', 'Action']}
          >
            {data.rows.slice(0, ROWS).map((row) => (
              <Row key={row.function} row={row} onAsk={setAsked} />
            ))}
          </Table>
          {data.rows.length > ROWS && <Cut>These are the {ROWS} largest.</Cut>}
        </Card>
      )}
      {asked && (
        <Confirmation
          question={
            asked.isPurge
              ? `Delete all calls, results and dead letters of ${asked.name}?`
              : `Cancel all waiting and running calls of ${asked.name}?`
          }
          action={asked.isPurge ? 'Delete them' : 'Cancel the calls'}
          onConfirm={() => freeing.start(asked)}
          onClose={() => setAsked(undefined)}
        />
      )}
    </>
  );
}

function Row({ row, onAsk }: { row: api.FunctionUsage; onAsk: (asked: Asked) => void }): VNode {
  const name = row.function;
  const isBusy = freeing.useRuns()(name)?.isBusy === true;
  return (
    <tr>
      <th scope="row">
        <a href={href(['calls'], { function: name })}>{name}</a> {row.full && <Badge tone="bad">full</Badge>}
      </th>
      <td class="number">{count(row.open)}</td>
      <td class="wide number">{count(row.results)}</td>
      <td class="wide number">{count(row.deadLetters)}</td>
      <td class="wide number">{memory(row.bytes / MIB)}</td>
      <td class="actions">
        {row.open > 0 && (
          <ActionButton isBusy={isBusy} onClick={() => onAsk({ name, isPurge: false })}>
            Cancel all
          </ActionButton>
        )}{' '}
        <ActionButton isBusy={isBusy} onClick={() => onAsk({ name, isPurge: true })}>
          Purge
        </ActionButton>
      </td>
    </tr>
  );
}
