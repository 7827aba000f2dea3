/** A function's background processes, and its runs and release commands. */
import type { VNode } from 'preact';
import { withQuery, type api } from '../../lib/api.ts';
import { duration } from '../../lib/format.ts';
import { usePoll } from '../../lib/poll.ts';
import { Badge, Card, Cut, Time, type Tone } from '../../parts/layout.tsx';
import { Notice } from '../../parts/states.tsx';
import { Table } from '../../parts/table.tsx';
import type { TabProps } from './tab.ts';

const TONES: Readonly<Record<string, Tone>> = { ok: 'good', waiting: 'warn', failing: 'bad' };
const ENDED_RUNS = 5;

/** Undefined: it has no problem. */
export function processProblem({ name, state, failures, reason }: api.ProcessState): string | undefined {
  if (state === 'failing') return `Process ${name} has exited ${failures} times in a row: ${reason}`;
  return state === 'waiting' ? `Process ${name} is waiting: ${reason}` : undefined;
}

export function ProcessNotices({ fn }: Pick<TabProps, 'fn'>): VNode {
  return (
    <>
      {fn.processes.map((process) => {
        const problem = processProblem(process);
        return (
          problem && (
            <Notice key={process.name} tone={process.state === 'failing' ? 'bad' : 'warn'}>
              {problem}
            </Notice>
          )
        );
      })}
    </>
  );
}

export function Processes({ fn }: Pick<TabProps, 'fn'>): VNode | null {
  const { processes } = fn;
  if (processes.length === 0) return null;
  const failed = processes.filter(({ state, log }) => state === 'failing' && log !== '');
  return (
    <Card title="Processes">
      <Table noun="row" columns={['Name', 'Running', '~Hosts', '~Up for', '~Revision', 'Command']}>
        {processes.map(({ name, state, running, count, hosts, upMs, revision }) => (
          <tr key={name}>
            <th scope="row">
              {name} <Badge tone={TONES[state] ?? 'plain'}>{state}</Badge>
            </th>
            <td class="number">
              {running} of {count}
            </td>
            <td class="wide number">{hosts || '–'}</td>
            <td class="wide number">{running === 0 ? '–' : duration(upMs)}</td>
            <td class="wide number">{revision}</td>
            <td>
              <code>{fn.spec?.processes[name]?.command}</code>
            </td>
          </tr>
        ))}
      </Table>
      {failed.map(({ name, log }) => (
        <div key={name} class="body">
          <h3>Last output of {name}</h3>
          <pre tabIndex={0}>{log}</pre>
        </div>
      ))}
    </Card>
  );
}

/** The running commands, then the latest that have ended. */
export function Runs({ name }: { name: string }): VNode | null {
  const { data } = usePoll<api.ListRunsReply>(withQuery('/v1/runs', { function: name }), 3_000);
  const all = data?.rows.toReversed() ?? [];
  if (all.length === 0) return null;
  const ended = all.filter(({ state }) => state === 'ended');
  return (
    <Card title="Commands">
      <Table noun="command" columns={['ID', 'State', '~Started', '~Token', '~Revision', 'Command']}>
        {[...all.filter(({ state }) => state !== 'ended'), ...ended.slice(0, ENDED_RUNS)].map((run) => (
          <tr key={run.id}>
            <th scope="row">{run.id}</th>
            <td>
              <Badge tone={toneOf(run)}>{run.state === 'ended' ? run.reason : run.state}</Badge>
            </td>
            <td class="wide">{run.createdMs > 0 && <Time at={run.createdMs} />}</td>
            <td class="wide">{run.token}</td>
            <td class="wide number">{run.revision || '–'}</td>
            <td>
              <code>{run.command}</code>
            </td>
          </tr>
        ))}
      </Table>
      {ended.length > ENDED_RUNS && <Cut>Of those that have ended, these are the last {ENDED_RUNS}.</Cut>}
    </Card>
  );
}

function toneOf({ state, reason }: api.Run): Tone {
  if (state === 'ended') return reason === 'exit 0' ? 'plain' : 'bad';
  return state === 'unknown' ? 'warn' : 'accent';
}
