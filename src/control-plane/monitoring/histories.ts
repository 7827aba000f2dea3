/**
 * Collects a function's history of requests from the data planes, which store it, for the API call
 * `getMetricsHistory`. The counts of a data plane that has left the cluster are lost, so the result has two
 * signs of gaps. Data planes that the table of hosts expects, but the leader does not list, are included as
 * not live. And `lostUntilMs` is the last time at which an unlisted data plane may have served, up to which
 * the history is incomplete.
 */
import type { Histories } from '../../api/server/backend.ts';
import type { HistoryQuery } from '../../core/metrics/function-history.ts';
import { dataPlanesOf, isLeaving, isWaiting } from '../../core/model/cluster/host.ts';
import type { Leadership } from '../leader/leadership.ts';
import { functionHistories } from './request-records.ts';

export async function histories(term: Leadership, query: HistoryQuery): Promise<Histories> {
  const { ports, subjects, config, leader, raft } = term;
  const heard = leader.dataPlanes();
  const listed = new Set<string>(heard.map(({ id }) => id));
  const unheard = raft.state.tables.hosts
    .list()
    .filter((host) => !isWaiting(host) && !isLeaving(host))
    .flatMap(dataPlanesOf)
    .filter((id) => !listed.has(id))
    .map((id) => ({ id, live: false }));
  const termStartMs = ports.clock.wall() - leader.reconstruction().ageMs;
  // A row's `lostMs` is the time of the process's last message, or 0 if no leader has recorded its loss. An
  // unlisted data plane with 0 counts as having served until this leader's term began.
  const lostUntilMs = raft.state.tables.processes
    .list()
    .filter(({ id, isDataPlane }) => isDataPlane && !listed.has(id))
    .reduce((lastMs, { lostMs }) => Math.max(lastMs, lostMs || termStartMs), lastDepartureMs(term, listed));
  const link = { bus: ports.bus, subjects, self: config.replica };
  return { byDataPlane: await functionHistories(link, [...heard, ...unheard], query), lostUntilMs };
}

/**
 * Returns the last time at which a data plane that the leader does not list has served, according to the
 * cluster's log of events. That log is the only source while the replicated table of processes has no rows
 * yet. A data plane counts as serving from the event of its joining until that of its departure, or else
 * until the first event of a later term.
 */
function lastDepartureMs({ events, ports }: Leadership, listed: ReadonlySet<string>): number {
  const { rows } = events.list({ after: { term: 0, seq: 0 }, kinds: [], function: '', limit: undefined });
  const serving = new Set<string>();
  let lastMs = 0;
  let lastTerm = 0;
  for (const { kind, subject, term, wallMs } of rows) {
    if (term > lastTerm && serving.size > 0) {
      lastMs = wallMs;
      serving.clear();
    }
    lastTerm = term;
    if (listed.has(subject)) continue;
    if (kind === 'data-plane-joined') serving.add(subject);
    if (kind === 'data-plane-gone') {
      lastMs = wallMs;
      serving.delete(subject);
    }
  }
  return serving.size > 0 ? ports.clock.wall() : lastMs;
}
