/**
 * Counts the ended requests and the cold starts of known functions, for parts.ts. The meter counts by
 * revision, for the metrics and for the leader. The history counts by function, for charts. This file decides
 * which revision and which status a request counts for.
 */
import { ERRORS } from '../../core/dispatch/retry-table.ts';
import type { SpecReplica } from '../../core/dispatch/spec-replica.ts';
import type { FunctionHistory } from '../../core/metrics/function-history.ts';
import type { RequestMeter } from '../../core/metrics/request-meter.ts';
import {
  isServerError,
  RATE_LIMITED,
  type EndedRequest,
  type EndedVisit,
} from '../../core/requests/ended-request.ts';
import type { RevisionId } from '../../lib/ids.ts';

export interface Counters {
  readonly meter: RequestMeter;
  readonly history: FunctionHistory;
  readonly specs: Pick<SpecReplica, 'uidOf' | 'find'>;
}

/**
 * Counts an ended request. An asynchronous call counts with each of its attempts, and not when it is
 * accepted.
 */
export function countRequest(counters: Counters, ended: EndedRequest): void {
  const { meter, history, specs } = counters;
  const { revision, endMs, visit } = ended;
  if (revision === undefined) return countRefusal(counters, ended);
  const status = isServerError(ended) ? 500 : ended.status;
  const ms = ended.headMs - ended.arrivedMs;
  const lacking = visit && lackingRevision(visit, status);
  if (lacking === undefined) meter.ended(revision.id, status, ms, endMs, visit?.visitor);
  else meter.ended(lacking, 404, ms, endMs, visit?.visitor);
  const uid = specs.uidOf(revision.id);
  if (uid !== undefined) history.ended(uid, status, ms, endMs);
}

const ATTEMPT_ERRORS: ReadonlySet<string> = new Set(Object.values(ERRORS));

/**
 * Whether baton itself has rejected the request. Reading the stored result of a failed asynchronous call is
 * no rejection, because its attempt was counted already.
 */
const isRefusal = ({ kind, reason }: EndedRequest): boolean =>
  reason !== undefined && !(kind === 'status' && ATTEMPT_ERRORS.has(reason));

/**
 * Counts a request to a known function that was rejected before a revision was chosen. It counts for the
 * oldest revision with traffic, so it is not charged to a canary: a new revision that is being tried with
 * part of the traffic.
 */
function countRefusal({ meter, history, specs }: Counters, ended: EndedRequest): void {
  const { function: name, status, endMs } = ended;
  const fn = name !== undefined && isRefusal(ended) ? specs.find(name) : undefined;
  if (fn === undefined || fn.routes.length === 0) return;
  const ms = ended.headMs - ended.arrivedMs;
  meter.refused(Math.min(...fn.routes.map(({ revision }) => revision)) as RevisionId, status, ms, endMs);
  if (status >= 500) history.ended(fn.uid, status, ms, endMs);
  else if (status === RATE_LIMITED) history.rateLimited(fn.uid, endMs);
}

/**
 * Returns the revision for which a request counts as a 404. While traffic is split, a browser's request for a
 * file may be tried at several revisions (visit.ts). It then counts for the first that lacked the file.
 * Otherwise the old revision's success would hide that a new one has lost files.
 *
 * Returns undefined if the last response counts instead: no earlier revision lacked the file, that response
 * is a server error, or the first revision was only a wrong guess.
 */
function lackingRevision({ missedAt, isOfUnknownBuild }: EndedVisit, status: number): RevisionId | undefined {
  return status >= 500 || (isOfUnknownBuild && status < 400) ? undefined : missedAt[0];
}

export function countColdStart(
  { meter, history, specs }: Counters,
  revision: RevisionId,
  nowMs: number,
): void {
  meter.coldStart(revision, nowMs);
  const uid = specs.uidOf(revision);
  if (uid !== undefined) history.coldStart(uid, nowMs);
}
