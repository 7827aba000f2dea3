/**
 * Serves the API's query for the output of sandboxes, on the leader. Workers store the lines, so it asks
 * those that are up (worker-logs.ts). A worker that is down or removed may have had lines in the queried
 * time. It is then reported as a gap: a note that lines may be missing.
 */
import type { LogGap, LogPage, LogsQuery } from '../../api/server/logs-backend.ts';
import type { HeardProcess } from '../../core/leader/cluster/known-processes.ts';
import type { FunctionRecord } from '../../core/model/function.ts';
import { isWaiting, workerOf } from '../../core/model/cluster/host.ts';
import { reaches } from '../../core/model/cluster/token.ts';
import { functionUid, type FunctionUid, workerId, type WorkerId } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';
import type { Leadership } from '../leader/leadership.ts';
import { workerLogs } from './worker-logs.ts';

/**
 * How long after its last report a worker may have written lines. One that is cut off from the leader serves
 * on until the data planes have withdrawn its sandboxes.
 */
const AFTER_SILENCE_MS = 60_000;

/**
 * Returns a page of lines.
 * @param record the function, or undefined for the lines of any
 */
export async function functionLogs(
  term: Leadership,
  record: FunctionRecord | undefined,
  query: LogsQuery,
): Promise<LogPage> {
  const { ports, subjects, config, leader, raft } = term;
  const heard = leader.heardProcesses().filter(({ isDataPlane }) => !isDataPlane);
  const up = heard.flatMap(({ id, state }) => (state === 'up' ? [workerId(id)] : []));
  const nowMs = ports.clock.wall();
  const createdMs = record?.revisions.find(({ number }) => number === 1)?.createdMs ?? 0;
  const sinceMs = Math.max(query.filter?.sinceMs || nowMs - limits.logAgeMs, createdMs);
  const absent = absentWorkers(term, heard).filter(
    ({ reason, toMs = nowMs }) => toMs + (reason === 'worker-down' ? AFTER_SILENCE_MS : 0) >= sinceMs,
  );
  if (!leader.isReconstructed || (heard.length === 0 && absent.length === 0))
    absent.push({ worker: '', reason: 'recovering' });
  const { function: _name, prefix, ...rest } = query;
  const page = await workerLogs({ bus: ports.bus, subjects, self: config.replica }, up, {
    ...rest,
    uid: record?.uid ?? functionUid(0),
    prefix: record === undefined ? prefix : '',
    nameOf: (uid: FunctionUid) => raft.state.byUid(uid)?.name ?? '',
  });
  return {
    ...page,
    rows: page.rows.filter((row) => reaches(query, row.function)),
    gaps: [...absent, ...page.gaps.filter(({ reason, toMs = 0 }) => reason !== 'crash' || toMs >= createdMs)],
  };
}

/**
 * Returns a gap for each known worker that is not up. The sources are events, the replicated tables of hosts
 * and of processes, and the leader's own state. Each overrides the earlier ones, because it is more exact.
 * Events are needed because after an upgrade, the table of processes is filled only from the first deployment
 * on.
 */
function absentWorkers(
  { leader, raft, events, ports }: Leadership,
  heard: readonly HeardProcess[],
): LogGap[] {
  const up = new Set(heard.flatMap(({ id, state }) => (state === 'up' ? [id] : [])));
  const nowMs = ports.clock.wall();
  const termStartMs = nowMs - leader.reconstruction().ageMs;
  const gaps = new Map<string, LogGap>();
  const add = (worker: string, reason: LogGap['reason'], toMs: number): void => {
    if (!up.has(worker)) gaps.set(worker, { worker: worker as WorkerId, reason, toMs: Math.round(toMs) });
  };
  const all = { after: { term: 0, seq: 0 }, function: '', limit: undefined } as const;
  for (const { subject, wallMs } of events.list({ ...all, kinds: ['worker-joined', 'worker-dead'] }).rows)
    if (wallMs > nowMs - limits.logAgeMs) add(subject, 'worker-down', termStartMs);
  const { hosts, processes } = raft.state.tables;
  for (const host of hosts.list()) if (!isWaiting(host)) add(workerOf(host), 'worker-down', termStartMs);
  for (const { id, lostMs, isRemoved, isDataPlane } of processes.list())
    if (!isDataPlane) add(id, isRemoved ? 'worker-removed' : 'worker-down', lostMs || termStartMs);
  for (const id of hosts.listRemoved().map(workerOf))
    add(id, 'worker-removed', gaps.get(id)?.toMs ?? termStartMs);
  for (const { id, state, heardMsAgo } of heard)
    add(id, state === 'removed' ? 'worker-removed' : 'worker-down', nowMs - heardMsAgo);
  return [...gaps.values()];
}
