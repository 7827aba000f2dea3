/**
 * Waits for a function's background processes after a command has replaced them, so that a crash loop is no
 * success.
 */
import { systemClock } from '../../../os/clock.ts';
import type { ApiClient, FunctionMessage, ProcessState } from '../../../api/client/client.ts';
import { BatonError, isTransient } from '../../../lib/errors.ts';
import { limits } from '../../../lib/limits.ts';
import { Obstacle, until, type Attempt } from '../../../lib/waiting.ts';
import type { Context } from '../../context.ts';

const POLL_MS = 250;
/** For idle sandboxes to make room. */
const ROOM_MS = 10_000;
/** Without progress, besides the grace period of the earlier instances. */
const STALL_MS = 120_000;

/**
 * @param revision the wait ends if the processes follow another one
 * @param read replaces the first read of the function
 * @throws BatonError `trial-failed` for a crash loop; `no-capacity`; `timeout`
 */
export function demandRunningProcesses(
  context: Context,
  client: ApiClient,
  name: string,
  revision?: number,
  read?: Promise<FunctionMessage | undefined>,
): Promise<readonly ProcessState[]> {
  let first = read;
  const beganMs = performance.now();
  let changed = { line: '', atMs: beganMs };
  const attempt = async (): Promise<Attempt<readonly ProcessState[]>> => {
    const asked = first ?? client.call('getFunction', { name });
    first = undefined;
    const fn = await asked.catch((error: unknown) => {
      if (!isTransient(error) || performance.now() - changed.atMs > STALL_MS) throw error;
    });
    if (fn === undefined) return undefined;
    const processes = fn.revision === (revision ?? fn.revision) ? fn.processes : [];
    const late =
      processes.find(({ state }) => state === 'failing') ??
      processes.find(
        ({ count, running, upMs }) => running < count || (count > 0 && upMs < limits.processStartMs),
      );
    if (late === undefined) return processes;
    const line = `${name}: process ${late.name}: ${late.running} of ${late.count} running`;
    if (line !== changed.line) changed = { line, atMs: performance.now() };
    const graceMs = fn.spec?.processes[late.name]?.graceMs ?? limits.processGraceMs;
    const limitMs = { failing: 0, waiting: ROOM_MS }[late.state] ?? STALL_MS + graceMs;
    if (performance.now() - changed.atMs >= limitMs) throw failureOf(late);
    context.terminal.ticker?.show(line);
    return new Obstacle(line);
  };
  return until(systemClock, attempt, { everyMs: POLL_MS });
}

function failureOf({
  function: name,
  name: process,
  revision,
  state,
  reason,
  log,
  running,
  count,
}: ProcessState): BatonError {
  const subject = `revision ${revision} of ${name} is deployed, but its process ${process}`;
  if (state === 'failing')
    return new BatonError('trial-failed', `${subject} keeps exiting: ${reason}`, {
      fields: { process, log },
      hint:
        reason === 'exit 0'
          ? `if it is a one-off task, deploy with --scale ${process}=0`
          : `deploy a fix${revision > 1 ? `, or run baton rollback ${name}` : ''}`,
    });
  return new BatonError(
    state === 'waiting' ? 'no-capacity' : 'timeout',
    `${subject} has ${running} of ${count} instances${reason && `: ${reason}`}`,
    {
      fields: { process },
      hint: `the others start when they can; baton describe ${name} shows them`,
    },
  );
}
