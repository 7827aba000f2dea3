/**
 * Finds the faults of one function that cause an alert, although the cluster stays healthy. They are failed
 * or abandoned requests, repeated crashes, new dead letters (asynchronous calls that have failed for good),
 * a canary (a gradual deployment) that was rolled back, and a SQLite database outside a volume. observer.ts
 * calls it for each function.
 *
 * Each fault becomes a finding, from which an alert is made. Its `patienceMs` is how long it must last before
 * it is sent, and its `relearnMs` how long a new leader may need to find it again.
 */
import { unsavedDatabaseText } from '../../api/resources/problems/status-texts.ts';
import type { EventView } from '../../api/server/backend.ts';
import type { QueueUsage } from '../../core/calls/usage.ts';
import { FIRST_BACKOFF_MS } from '../../core/leader/placing/failures.ts';
import { mostlyFails, unanswered, type RecentRequests } from '../../core/metrics/failed-share.ts';
import { keepsFailing, type FailureRun } from '../../core/metrics/failure-run.ts';
import { isCrash } from '../../core/model/messages/exit.ts';
import type { FunctionRecord } from '../../core/model/function.ts';
import type { Finding } from '../../core/model/cluster/upkeep.ts';
import { limits } from '../../lib/limits.ts';
import { ageText, counted } from '../../lib/wording.ts';

/** The queue of an overloaded function may be empty for this long, between two waves of callers. */
const EMPTY_QUEUE_MS = 10_000;
/** The definition of a crash loop. Exits that are closer together than `apartMs` count as one. */
const LOOP = { crashes: limits.alertCrashes, apartMs: 5_000, withinMs: limits.alertCrashesMs } as const;
/**
 * The time that a new leader may need to count dead letters, because it reads the ended calls in the
 * background.
 */
const RECOUNT_MS = 300_000;

/** A new leader needs this long to count the errors of a busy function. */
export const RECOUNT_ERRORS_MS: number = 2 * limits.metricsWindowMs;

export function errorsFinding(
  { name }: Pick<FunctionRecord, 'name'>,
  recent: RecentRequests,
  failingOn: readonly { readonly host: string }[],
): Finding | undefined {
  if (!mostlyFails(recent)) return undefined;
  const { errors, requests, isOverloaded } = recent;
  const abandoned = unanswered(recent);
  const failed = errors + abandoned;
  const detail = abandoned === 0 ? '' : `, of which callers abandoned ${abandoned}`;
  const hosts = [...new Set(failingOn.map(({ host }) => host))].join(', ');
  return {
    kind: 'errors',
    subject: name,
    severity: 'warning',
    message: `function ${name} is failing: ${failed} of ${requests} requests in the last minute${detail}${hosts && `, on ${hosts}`}`,
    hint:
      isOverloaded && abandoned > errors
        ? `it gets more requests than it can serve; for the reason: baton describe ${name}`
        : errorsHint(name),
    gapMs: EMPTY_QUEUE_MS,
    relearnMs: RECOUNT_ERRORS_MS,
    patienceMs: limits.alertErrorsMs,
  };
}

/**
 * Returns the finding for a function whose latest requests have all failed. That has lasted already, so it
 * needs no patience. A new leader may get no request of a quiet function for hours, so it keeps the alert
 * until it has seen a success, or for `limits.alertMemoryMs`.
 */
export function failureRunFinding(
  { name }: Pick<FunctionRecord, 'name'>,
  run: FailureRun,
  nowMs: number,
): Finding | undefined {
  if (!keepsFailing(run, nowMs)) return undefined;
  return {
    kind: 'errors',
    subject: name,
    severity: 'warning',
    message: `function ${name} is failing: its last ${run.failures} requests have all failed, over ${ageText(Math.round(run.spanMs))}`,
    hint: errorsHint(name),
    gapMs: EMPTY_QUEUE_MS,
    relearnMs: limits.alertMemoryMs,
  };
}

const errorsHint = (name: string): string =>
  `baton requests ${name} --failed shows the causes, baton logs ${name} its output, and baton rollback ${name} returns to the previous revision`;

export type ExitEvent = Pick<EventView, 'function' | 'message' | 'wallMs' | 'exit'>;

/**
 * Whether the exit is a crash that counts here. A crash that lengthens the pause before the next start is
 * left out, because `baton status` already shows such a fast loop as a problem. A crash with only the first,
 * shortest pause counts, because that pause follows each crash of a function that has no sandbox between its
 * requests.
 */
const isLateCrash = ({ exit }: ExitEvent): boolean =>
  exit !== undefined && exit.backoffMs <= FIRST_BACKOFF_MS && isCrash(exit);

/**
 * Returns the last crashes of each function, by its name.
 * @param exits those of sandboxes and processes, oldest first
 */
export function lastCrashes(exits: readonly ExitEvent[]): Map<string, ExitEvent[]> {
  const crashes = new Map<string, ExitEvent[]>();
  for (const exit of exits.filter(isLateCrash)) {
    const earlier = crashes.get(exit.function) ?? [];
    if (exit.wallMs - (earlier.at(-1)?.wallMs ?? -Infinity) >= LOOP.apartMs)
      crashes.set(exit.function, [...earlier, exit].slice(-LOOP.crashes));
  }
  return crashes;
}

/**
 * Returns the finding for a slow crash loop, which lasts until the next crash is overdue. A sandbox that has
 * run for a while is replaced at once, so the status hardly shows such a loop.
 */
export function crashesFinding(
  name: string,
  crashes: readonly ExitEvent[],
  wallMs: number,
): Finding | undefined {
  const [first, last] = [crashes.at(-LOOP.crashes), crashes.at(-1)];
  if (first === undefined || last === undefined) return undefined;
  const spanMs = Math.round(last.wallMs - first.wallMs);
  if (spanMs > LOOP.withinMs || wallMs - last.wallMs > spanMs) return undefined;
  return {
    kind: 'crashes',
    subject: name,
    severity: 'warning',
    message: `function ${name} has crashed ${LOOP.crashes} times in ${ageText(spanMs)} (${last.message})`,
    hint: `baton logs ${name} shows its output`,
    // A new leader does not know how long the process has run, so it takes the first exit for an early one
    // that does not count. It then needs to see the whole series again.
    relearnMs: limits.processProvenMs + 2 * spanMs,
  };
}

export function deadLettersFinding(
  { name, uid }: FunctionRecord,
  usage: QueueUsage | undefined,
  wallMs: number,
): Finding | undefined {
  const count = usage?.keptOf(uid, 'deadLetters')?.calls ?? 0;
  const lastMs = usage?.lastFailedMs(uid) ?? 0;
  if (count === 0 || wallMs - lastMs > limits.alertMemoryMs) return undefined;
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

/**
 * Returns the finding for databases that the function changes outside a volume. It ends without a message,
 * because it also ends when the rows are lost.
 */
export function databaseFinding(name: string, paths: readonly string[]): Finding | undefined {
  if (paths.length === 0) return undefined;
  return {
    kind: 'database',
    subject: name,
    severity: 'warning',
    ...unsavedDatabaseText(name, paths),
    relearnMs: 0,
    isNotice: true,
  };
}
