/** `baton describe` at a terminal, for workers, sandboxes, data planes and replicas. */
import type { DataPlane, Event, Replica, Run, Sandbox, Worker } from '../../api/client/client.ts';
import { ageText, workerState } from '../terminal/output.ts';
import { counted, millis } from '../terminal/quantities.ts';
import { FAILURE_KINDS, isUp, type Recent } from '../../api/client/health.ts';
import { blocks, type Layout } from './layout.ts';
import { roleColumns } from './processes.ts';
import { reserveText } from './reserve.ts';

export function workerSummary(
  layout: Layout,
  worker: Worker,
  sandboxes: readonly Sandbox[],
  recent: Recent,
): string {
  const { id, state, cordoned } = worker;
  const tone =
    state === 'dead' || state === 'unreachable' ? 'bad' : state === 'alive' && !cordoned ? 'good' : 'warning';
  return blocks(
    layout.headline(
      `Worker ${id}`,
      tone,
      workerState(worker),
      counted(worker.sandboxes, 'sandbox', 'sandboxes'),
    ),
    layout.fields([
      ['Driver', [worker.driver]],
      ['Isolation', [worker.isolation]],
      ['Host id', [worker.hostId]],
      ['Host ports', worker.hostPorts === undefined ? [] : [worker.hostPorts]],
      ['Labels', Object.entries(worker.labels).map(([name, value]) => `${name}=${value}`)],
      [
        'Allocated',
        [
          `${worker.sandboxes} of ${worker.maxSandboxes} sandboxes`,
          `${worker.allocatedCpuMillis}m of ${worker.cpuMillis}m CPU`,
          `${worker.allocatedMemoryMib} of ${worker.memoryMib} MiB memory`,
        ],
      ],
      [
        'Host memory',
        worker.hostMemoryMib === undefined
          ? []
          : [`${worker.usedMemoryMib} of ${worker.hostMemoryMib} MiB in use`],
      ],
      ['Stem cell reserve', [reserveText(worker)]],
      ['Heartbeat', [ago(worker.heardMsAgo)]],
    ]),
    sandboxTable(layout, sandboxes, 'function'),
    eventTable(layout, recent),
  );
}

export function sandboxSummary(layout: Layout, sandbox: Sandbox, recent: Recent): string {
  const { id, state, revision, pid } = sandbox;
  return blocks(
    layout.headline(
      `Sandbox ${id}`,
      ['ready', 'paused', 'template'].includes(state) ? 'good' : 'warning',
      state,
      '',
    ),
    layout.fields([
      ['Function', [revision === 0 ? sandbox.function : `${sandbox.function}, revision ${revision}`]],
      ['Process', [sandbox.process]],
      ['Worker', [sandbox.worker]],
      ['PID', pid === 0 ? [] : [`${pid}`]],
      ['Address', [sandbox.address]],
    ]),
    eventTable(layout, recent),
  );
}

export function runSummary(layout: Layout, run: Run, recent: Recent): string {
  const { id, kind, state, reason, revision, createdMs } = run;
  const hasFailed = state === 'ended' && reason !== 'exit 0';
  const tone = hasFailed ? 'bad' : state === 'unknown' ? 'warning' : 'good';
  return blocks(
    layout.headline(`${kind === 'release' ? 'Release command' : 'Run'} ${id}`, tone, state, reason),
    layout.fields([
      ['Command', [run.command]],
      ['Function', [revision === 0 ? run.function : `${run.function}, revision ${revision}`]],
      ['Worker', [run.worker]],
      ['Started', createdMs === 0 ? [] : [`${ago(recent.nowMs - createdMs)}, by ${run.token}`]],
      ['Output', [run.attached ? 'only at its client' : `baton logs --sandbox ${id}`]],
    ]),
    eventTable(layout, recent),
  );
}

export function dataPlaneSummary(layout: Layout, plane: DataPlane, recent: Recent): string {
  const { id, live, inFlight, queued } = plane;
  const load = `${counted(inFlight, 'request')} in flight, ${queued} queued`;
  return blocks(
    layout.headline(`Data plane ${id}`, live ? 'good' : 'bad', live ? 'live' : 'not live', live ? load : ''),
    layout.fields([
      ['URL', [plane.url]],
      ['Internal URL', plane.internalUrl === undefined ? [] : [plane.internalUrl]],
      ['Peer address', [plane.peer]],
      ['Last report', [ago(plane.heardMsAgo)]],
    ]),
    eventTable(layout, recent),
  );
}

export function replicaSummary(layout: Layout, replica: Replica, recent: Recent): string {
  const { id, role, voter, term, appliedIndex, commitIndex } = replica;
  const isSettled = voter && (role === 'leader' || role === 'follower');
  const state = voter ? role : `${role} (no vote)`;
  return blocks(
    isUp(replica)
      ? layout.headline(`Replica ${id}`, isSettled ? 'good' : 'warning', 'up', `${state} in term ${term}`)
      : layout.headline(`Replica ${id}`, 'bad', role, ''),
    layout.fields([
      ['Version', [replica.version]],
      ['Leader', [replica.leader]],
      ['Log', isUp(replica) ? [`applied ${appliedIndex}, committed ${commitIndex}`] : []],
      ['State hash', [replica.stateHash]],
      ['Reachable', [replica.reachable.join(', ')]],
      ['gRPC', [replica.grpc]],
      ['HTTP', [replica.http]],
    ]),
    eventTable(layout, recent),
  );
}

/** @param other the column that differs between the rows */
export function sandboxTable(
  layout: Layout,
  sandboxes: readonly Sandbox[],
  other: 'function' | 'worker',
): string {
  return layout.table(sandboxes, [
    { title: 'SANDBOX', value: ({ id }) => id },
    { title: other.toUpperCase(), value: (row) => row[other] },
    ...roleColumns(sandboxes),
    { title: 'REVISION', value: ({ revision }) => revision || undefined },
    { title: 'STATE', value: ({ state }) => state },
    { title: 'PID', value: ({ pid }) => pid || undefined },
  ]);
}

export function eventTable(layout: Layout, { events, nowMs }: Recent): string {
  return layout.table(events, [
    { title: 'AGE', value: ({ wallMs }) => ageText(nowMs - wallMs) },
    { title: 'EVENT', value: ({ kind }) => kind },
    { title: 'MESSAGE', value: messageOf },
  ]);
}

/**
 * A failure quotes the function's output. That may contain the variables of any revision, so it is omitted.
 */
function messageOf({ kind, subject, message }: Event): string {
  return FAILURE_KINDS.includes(kind)
    ? `${subject}; baton events shows the reason`
    : (message.split('\n', 1)[0] ?? '');
}

export const ago = (ms: number): string => `${ms < 1_000 ? millis(Math.round(ms)) : ageText(ms)} ago`;
