/** `baton drain` drains a worker and waits until no sandbox is left there, also across failovers. */
import { Option } from 'commander';
import { systemClock } from '../../../os/clock.ts';
import type { ApiClient, Drain } from '../../../api/client/client.ts';
import { BatonError, isTransient } from '../../../lib/errors.ts';
import { isHoldText, killWarner } from '../../../lib/holds.ts';
import { Obstacle, until, type Attempt } from '../../../lib/waiting.ts';
import type { Context } from '../../context.ts';
import { duration } from '../../arguments/flags.ts';
import type { UserCommand } from '../../user-command.ts';
import { warnOfStranded } from '../../summary/volumes.ts';

const POLL_MS = 250;
const DEFAULT_TIMEOUT_MS = 60_000;
/** Timeout of one call, in which the client may try several replicas. */
const CALL_TIMEOUT_MS = 10_000;

interface DrainFlags {
  readonly timeout?: number;
  readonly wait: boolean;
}

const HELP = `
Each replacement starts first, and takes over in one step, so a function never serves from more than its max. The old sandbox stops after its \
last request. A function with one instance stops first instead, when its work has ended. Without --timeout, the 60s begin after that.

A drain survives the timeout, a restart of the worker and a change of leader; baton get workers shows its progress. baton uncordon and \
baton cordon cancel it, and the remaining sandboxes stay.
`;

export function addDrainCommand(program: UserCommand): void {
  program
    .command('drain')
    .description('cordon a worker and move its sandboxes to other workers')
    .argument('<worker>', 'worker ID')
    .addOption(
      new Option(
        '--timeout <time>',
        'how long to wait for the drain to finish (default: 60s, see below)',
      ).argParser(duration('--timeout')),
    )
    .option('--no-wait', 'return immediately; the drain continues until the worker is cordoned or uncordoned')
    .addHelpText('after', HELP)
    .runs(async (context, worker: string, { timeout, wait }: DrainFlags) => {
      const drain = await context.withClient(async (client) => {
        const begun = await client.call('drainWorker', { worker });
        await warnOfStranded(context, client, [worker]);
        return wait ? watch(context, client, begun, timeout) : begun;
      });
      context.value(
        shown(drain),
        () => `${worker} ${wait ? 'drained' : `is draining: ${progress(drain)}`}\n`,
      );
    });
}

function shown({ worker, phase, left, moving, finishing, waiting }: Drain): object {
  return { worker, phase, left, moving, finishing, waiting };
}

/**
 * @param given the user's timeout. The default one begins again while a sandbox delays its replacement
 * @throws BatonError if the drain was ended by another command, or with the reasons for the delay if the time
 *   is up
 */
function watch(context: Context, client: ApiClient, begun: Drain, given: number | undefined): Promise<Drain> {
  const timeoutMs = given ?? DEFAULT_TIMEOUT_MS;
  const warnOfKills = killWarner(context.progress);
  let last: Drain | undefined;
  let endMs = systemClock.now() + timeoutMs;
  const attempt = async (): Promise<Attempt<Drain>> => {
    const drain = (last = last === undefined ? begun : await ask(client, last));
    warnOfKills(drain.killed);
    if (drain.phase === 'drained') return drain;
    if (drain.phase === 'none' || drain.phase === 'dead') throw ended(drain);
    const isHeld = drain.phase === 'draining' && drain.waiting.some(isHoldText);
    if (isHeld && given === undefined) endMs = systemClock.now() + timeoutMs;
    if (systemClock.now() >= endMs) throw late(drain, timeoutMs);
    return new Obstacle(`${drain.worker}: ${progress(drain)}`);
  };
  const everyMs = (): number => Math.min(POLL_MS, endMs - systemClock.now());
  return until(systemClock, attempt, { everyMs, progress: context.progress });
}

/** Without a leader the last known progress is kept. */
async function ask(client: ApiClient, before: Drain): Promise<Drain> {
  try {
    return await client.call('getDrain', { worker: before.worker }, CALL_TIMEOUT_MS);
  } catch (error) {
    if (isTransient(error)) return { ...before, phase: 'reconciling' };
    throw error;
  }
}

function progress({ phase, left, moving, finishing, waiting }: Drain): string {
  if (phase === 'reconciling') return 'waiting for the workers to report to the leader';
  const counts = [`${left} left`];
  if (moving > 0) counts.push(`${moving} moving`);
  if (finishing > 0) counts.push(`${finishing} finishing`);
  return [counts.join(', '), ...waiting].join('; ');
}

function ended({ worker, phase }: Drain): BatonError {
  if (phase === 'dead')
    return new BatonError('unavailable', `worker ${worker} is dead: its sandboxes are gone`, {
      hint: 'they are replaced on other workers; run baton get sandboxes to list them',
    });
  return new BatonError('conflict', `the drain of ${worker} was canceled`, {
    hint: 'baton cordon or uncordon cancels a drain; run baton drain to restart it',
  });
}

function late(drain: Drain, timeoutMs: number): BatonError {
  const { worker, left, moving, finishing, waiting } = drain;
  return new BatonError(
    'timeout',
    `${worker} is not drained after ${timeoutMs / 1_000} s: ${progress(drain)}`,
    {
      fields: { worker, left, moving, finishing, waiting },
      hint: `the drain continues; baton drain ${worker} waits again, baton uncordon ${worker} cancels it`,
    },
  );
}
