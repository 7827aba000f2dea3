/** Findings about a function that leave the cluster healthy: failed requests, new dead letters and a rolled-back canary. */
import type { QueueUsage } from '../../core/calls/usage.ts';
import type { FunctionActivity } from '../../core/leader/views/activity.ts';
import type { FunctionRecord } from '../../core/model/function.ts';
import type { Finding } from '../../core/model/upkeep.ts';
import { limits } from '../../lib/limits.ts';
import { counted } from '../../lib/wording.ts';

const MIN_ERRORS = 5;
const NEW_LETTER_MS = 86_400_000;
/** A new leader reads the ended calls in the background. */
const RECOUNT_MS = 300_000;

export function errorsFinding(
  { name }: FunctionRecord,
  activity: FunctionActivity | undefined,
): Finding | undefined {
  const { errors = 0, requests = 0 } = activity ?? {};
  if (errors < MIN_ERRORS || 2 * errors < requests) return undefined;
  return {
    kind: 'errors',
    subject: name,
    severity: 'warning',
    message: `function ${name} is failing: ${errors} of ${requests} requests in the last minute`,
    hint: `baton logs ${name} shows its output, and baton rollback ${name} returns to the previous revision`,
    relearnMs: 2 * limits.metricsWindowMs,
    // One burst of errors stays in the counts for the whole window.
    patienceMs: 1.25 * limits.metricsWindowMs,
  };
}

export function deadLettersFinding(
  { name, uid }: FunctionRecord,
  usage: QueueUsage | undefined,
  wallMs: number,
): Finding | undefined {
  const count = usage?.keptOf(uid, 'deadLetters')?.calls ?? 0;
  const lastMs = usage?.lastFailedMs(uid) ?? 0;
  if (count === 0 || wallMs - lastMs > NEW_LETTER_MS) return undefined;
  return {
    kind: 'dead-letters',
    subject: name,
    severity: 'warning',
    message: `an asynchronous call of ${name} has failed for good; it has ${counted(count, 'dead letter')}`,
    hint: `baton calls list ${name} --failed lists them`,
    relearnMs: RECOUNT_MS,
    level: lastMs,
    isNotice: true,
  };
}

export function canaryFinding({ name, canary, revisions }: FunctionRecord): Finding | undefined {
  if (canary?.state !== 'rolled-back') return undefined;
  return {
    kind: 'canary',
    subject: name,
    severity: 'warning',
    message: `the canary of ${name}, revision ${canary.revision}, was rolled back: ${canary.reason}`,
    hint: `revision ${canary.baseline} serves; baton logs ${name} shows the errors`,
    relearnMs: 0,
    level: revisions.find(({ number }) => number === canary.revision)?.createdMs ?? 0,
    isNotice: true,
  };
}
