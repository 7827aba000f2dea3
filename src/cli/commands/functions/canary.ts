/**
 * The flags of `baton deploy --canary`, and following a canary to its end. The cluster runs it, so leaving
 * early changes nothing.
 */
import { Option, type Command } from 'commander';
import { systemClock } from '../../../os/clock.ts';
import type { ApiClient, Canary, CanarySteps, PutFunctionReply } from '../../../api/client/client.ts';
import { parseSteps, planOf } from '../../../api/client/client.ts';
import { BatonError, isBatonError, isTransient } from '../../../lib/errors.ts';
import { until, type Attempt } from '../../../lib/waiting.ts';
import type { Context } from '../../context.ts';
import { canaryText } from '../../summary/figures.ts';
import { duration } from '../../arguments/flags.ts';
import { NO_LEADER } from '../../progress/follow.ts';
import { warnLaggards } from './answers.ts';
import { endIdleCanaries, NO_REQUEST, type Followed } from './idle-canaries.ts';

const POLL_MS = 250;
const CALL_TIMEOUT_MS = 10_000;
/** Within a step, progress is printed this often. */
const PROGRESS_MS = 10_000;
/** Data planes get as long to follow the end of a canary as a deployment. */
const FOLLOW_MS = 5_000;

export interface CanaryFlags {
  readonly canary?: CanarySteps;
  readonly step?: number;
  readonly wait?: boolean;
}

export function addCanaryOptions<Own extends Command>(command: Own): Own {
  return command
    .addOption(
      new Option(
        '--canary <percents>',
        'move traffic in steps such as 10,50, and roll back if the revision fails more often',
      )
        .argParser((text) => parseSteps(text, '--canary'))
        .conflicts('traffic'),
    )
    .option('--step <time>', 'shortest duration of each step of --canary (default: 1m)', duration('--step'))
    .option('--no-wait', 'do not wait for the canary, or for background processes; the cluster continues');
}

/** Runs before anything is packaged. */
export function demandCanaryFlags({ canary, step }: CanaryFlags): void {
  planOf({ canary, stepMs: step }, ['--canary', '--step']);
}

/** @returns for each deployment its canary as it has ended; undefined if it has none */
export function followCanaries(
  context: Context,
  replies: readonly PutFunctionReply[],
): Promise<(Canary | undefined)[]> {
  context.progress('the cluster runs the canary: it continues after Ctrl-C, and baton rollback ends it');
  const all = replies.map(
    ({ name, generation, canary }): Followed | undefined =>
      canary && { name, generation, canary, hasRequests: false },
  );
  // An unchanged function still has the canary of an earlier deployment.
  const followed = all.flatMap((one) => (one?.canary.state === 'running' ? one : []));
  const others = replies.filter(({ canary }) => canary?.state !== 'running').map(({ name }) => name);
  const failed = new AbortController();
  return context.withClient(async (client) => {
    await Promise.all([
      ...replies.map(async (reply, i) => all[i] && follow(context, client, reply, all[i], failed.signal)),
      endIdleCanaries(context, client, followed, others, failed.signal),
    ]).finally(() => failed.abort());
    return all.map((one) => one && { ...one.canary, ...one.ended });
  });
}

/** Keeps `followed` up to date until its canary has ended. */
function follow(
  context: Context,
  client: ApiClient,
  reply: PutFunctionReply,
  followed: Followed,
  signal: AbortSignal,
): Promise<Canary> {
  let isFirst = true;
  let endedMs: number | undefined;
  let printed = { phase: '', atMs: 0 };
  const attempt = async (): Promise<Attempt<Canary>> => {
    const next = isFirst ? {} : await read(client, reply, followed.canary);
    isFirst = false;
    const { canary } = Object.assign(followed, next);
    const { requests = 0, baselineRequests = 0 } = canary.progress ?? {};
    followed.hasRequests ||= canary.step + requests + baselineRequests > 0;
    if (canary.state === 'canceled') return canary;
    if (canary.state !== 'running') {
      endedMs ??= performance.now();
      if (canary.laggards.length > 0 && performance.now() - endedMs < FOLLOW_MS) return false;
      warnLaggards(context, reply.name, canary.laggards);
      return canary;
    }
    const phase = `${next !== undefined} ${canary.step} ${canary.progress?.leftMs === 0}`;
    if (phase !== printed.phase || performance.now() - printed.atMs >= PROGRESS_MS) {
      context.progress(`${reply.name}: ${next === undefined ? NO_LEADER : canaryText(canary)}`);
      printed = { phase, atMs: performance.now() };
    }
    return false;
  };
  return until(systemClock, attempt, { everyMs: POLL_MS, signal });
}

/** Undefined: no leader answers at the moment. */
async function read(
  client: ApiClient,
  { name, uid }: PutFunctionReply,
  last: Canary,
): Promise<{ readonly canary: Canary; readonly generation?: number } | undefined> {
  const ended = (state: string, reason: string): { canary: Canary } => ({
    canary:
      last.state === 'running' ? { ...last, state, reason, progress: undefined } : { ...last, laggards: [] },
  });
  try {
    const fn = await client.call('getFunction', { name }, CALL_TIMEOUT_MS);
    if (fn.uid !== uid) return ended('canceled', 'the function was deleted');
    if (fn.canary?.revision === last.revision) return { canary: fn.canary, generation: fn.generation };
    return ended('canceled', 'a later deployment or change of traffic has replaced it');
  } catch (error) {
    if (isBatonError(error, 'not-found')) return ended('canceled', 'the function was deleted');
    if (isTransient(error)) return undefined;
    throw error;
  }
}

/** @throws BatonError unless each canary has completed */
export function demandCompleted(ended: readonly { name: string; canary?: Canary | undefined }[]): void {
  const failed = ended.flatMap(({ name, canary }) =>
    canary === undefined || canary.state === 'completed' ? [] : [{ name, canary }],
  );
  // The hint concerns a function that has had requests.
  const first = failed.find(({ canary }) => !canary.reason.startsWith(NO_REQUEST)) ?? failed[0];
  if (first === undefined) return;
  const message = failed.map(({ name, canary }) => `${name}: ${canaryText(canary)}`).join('; ');
  if (first.canary.state === 'canceled')
    throw new BatonError('conflict', message, {
      hint: `baton events --function ${first.name} shows the change`,
    });
  throw new BatonError('trial-failed', message, {
    hint: `revision ${first.canary.baseline} has all traffic again; baton requests ${first.name} --failed lists the failures`,
  });
}
