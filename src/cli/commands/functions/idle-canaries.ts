/**
 * Ends the canaries of a project's functions that get no requests, such as a nightly job, by the verdicts on
 * its other functions.
 */
import { systemClock } from '../../../os/clock.ts';
import type { ApiClient, Canary } from '../../../api/client/client.ts';
import { isBatonError } from '../../../lib/errors.ts';
import { until } from '../../../lib/waiting.ts';
import type { Context } from '../../context.ts';

const POLL_MS = 1_000;
/** Data planes have reported a function's first requests by then. */
const REPORTED_MS = 3_000;
/** The beginning of the reason why this file has ended a canary. */
export const NO_REQUEST = 'it had no request';

/** A canary, as the command has last read it. */
export interface Followed {
  readonly name: string;
  canary: Canary;
  /** Of its function. */
  generation: number;
  hasRequests: boolean;
  /** The result, if this command has ended it. */
  ended?: Pick<Canary, 'state' | 'reason'>;
  /** A later command has taken it over. */
  isLeft?: true;
}

type Verdict = NonNullable<Followed['ended']>;

const isIdle = ({ canary, hasRequests, ended, isLeft }: Followed): boolean =>
  canary.state === 'running' && !hasRequests && ended === undefined && !isLeft;

/** @param others the project's functions without a running canary */
export async function endIdleCanaries(
  context: Context,
  client: ApiClient,
  followed: readonly Followed[],
  others: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  if (followed.length === 0 || followed.length + others.length === 1) return;
  // A function that was registered last gets the time of all steps too, in which requests may come.
  const durations = followed.map(({ canary }) => canary.steps.length * canary.stepMs);
  const dueMs = performance.now() + Math.max(REPORTED_MS, ...durations);
  const hasOtherRequests = await watchRequests(client, others);
  const attempt = async (): Promise<boolean> => {
    if (!followed.some(isIdle)) return true;
    const verdict = await verdictOf(followed, performance.now() >= dueMs, hasOtherRequests);
    if (verdict !== undefined)
      await Promise.all(followed.filter(isIdle).map((one) => end(context, client, one, verdict)));
    return false;
  };
  await until(systemClock, attempt, { everyMs: POLL_MS, signal });
}

async function verdictOf(
  followed: readonly Followed[],
  mayComplete: boolean,
  hasOtherRequests: () => Promise<boolean>,
): Promise<Verdict | undefined> {
  const judged = followed.filter(
    ({ canary, hasRequests, ended }) => ended === undefined && (hasRequests || canary.state !== 'running'),
  );
  const failed = judged.find(({ canary }) => canary.state !== 'running' && canary.state !== 'completed');
  if (failed !== undefined)
    return { state: 'rolled-back', reason: `${NO_REQUEST}, and the canary of ${failed.name} did not pass` };
  if (!mayComplete || judged.some(({ canary }) => canary.state === 'running')) return undefined;
  if (judged.length > 0)
    return { state: 'completed', reason: `${NO_REQUEST}, and the other canaries of the project passed` };
  if (!(await hasOtherRequests())) return undefined;
  return { state: 'completed', reason: `${NO_REQUEST}, while other functions of the project had some` };
}

/** @returns whether the functions have had requests since this call */
async function watchRequests(client: ApiClient, names: readonly string[]): Promise<() => Promise<boolean>> {
  const countOf = async (name: string): Promise<number> => {
    const { rows } = await client.call('listMetrics', {
      function: name,
      search: '',
      order: '',
      history: false,
    });
    return rows[0]?.metrics?.total?.requests ?? 0;
  };
  // A function may have been deleted, or the cluster may have no leader.
  const count = (): Promise<(number | undefined)[]> =>
    Promise.all(names.map((name) => countOf(name).catch(() => undefined)));
  let before = await count();
  return async () => {
    const now = await count();
    if (now.some((requests = 0, i) => requests > (before[i] ?? Infinity))) return true;
    // A new leader counts from zero.
    before = now.map((requests, i) => requests ?? before[i]);
    return false;
  };
}

/** It is a part of the deployment, so it has that one's place in the order of commands. */
async function end(context: Context, client: ApiClient, one: Followed, verdict: Verdict): Promise<void> {
  const { name, canary, generation } = one;
  const common = { ifGeneration: generation, begunAt: context.begunAt };
  try {
    if (verdict.state === 'completed')
      await client.routeFunction(name, { ...common, traffic: { [canary.revision]: 100 }, tags: {} });
    else await client.rollbackFunction(name, { ...common, to: undefined });
    one.ended = verdict;
  } catch (error) {
    if (!isBatonError(error, 'conflict') && !isBatonError(error, 'not-found')) throw error;
    if (error.fields['path'] === 'ifGeneration') return;
    one.isLeft = true;
    context.progress(`${name}: its canary had no request, and was not ended: ${error.message}`);
  }
}
