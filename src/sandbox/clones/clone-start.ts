/** Lets a clone that was just forked begin, and waits until it serves. */
import { BatonError } from '../../lib/errors.ts';
import { until } from '../../lib/waiting.ts';
import type { StartedSandbox, StartRequest } from '../../ports/sandbox-driver.ts';
import type { Clock } from '../../ports/system.ts';
import { untilReady, type StartingProgram } from '../process/start/program-start.ts';
import { Shim } from '../process/javascript/shim-channel.ts';
import type { Forking } from './templates.ts';

const REACHABLE_POLL_MS = 2;

export interface StartingClone extends StartingProgram {
  /** Undefined: it is a program. */
  shim: Shim | undefined;
  python?: Shim;
}

/** @param beganMs when the start asked for the clone */
export async function beginClone(
  running: StartingClone,
  { clone, waitedMs }: Forking,
  request: StartRequest,
  { clock, beganMs }: { readonly clock: Clock; readonly beganMs: number },
): Promise<StartedSandbox> {
  const { lifecycle } = running;
  const { address, root, reopened, pid } = clone;
  const forkedMs = clock.now();
  const channel = new Shim(clone, clone.replies, clone.commands);
  if (request.spec.runtime === 'javascript') running.shim = channel;
  else running.python = channel;
  if ('port' in address.inside) running.port = address.inside.port;
  running.host = address.host ?? address.outside.slice('unix:'.length);
  channel.send({ kind: 'begin', sandbox: request.sandbox, listen: address.inside, root, reopened });
  const answer = await channel.answered;
  if (answer.kind === 'failed') throw new BatonError('trial-failed', answer.message);
  const isReachable = async (): Promise<boolean> => lifecycle.isEnding || address.isReachable();
  await until(clock, isReachable, { everyMs: REACHABLE_POLL_MS });
  await untilReady(running, request, clock);
  const stages = Object.entries({
    template: waitedMs,
    fork: forkedMs - beganMs - waitedMs,
    listen: clock.now() - forkedMs,
  }).map(([name, ms]) => ({ name, micros: Math.max(0, Math.round(ms * 1_000)) }));
  return { address: address.outside, pid, stages };
}
