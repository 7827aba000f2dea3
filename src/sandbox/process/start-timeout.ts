/** Fails a start that takes longer than its function allows, and says how far it has come. */
import type { SandboxSpec } from '../../core/model/function.ts';
import { BatonError } from '../../lib/errors.ts';
import type { Places } from './place.ts';
import { progressOf, type StartingProgram } from './program-start.ts';

const SLOW_START_HINT = 'if it needs longer, raise the function’s startTimeoutMs (--start-timeout)';
const PORT_HINT =
  'set the function’s port (--port) to the one that serves requests, or raise its startTimeoutMs';

/** It stays pending until the timeout, or for ever after `cancel`. A program that listens has the timeout of first-response.ts instead. */
export function startTimeout(
  starting: StartingProgram,
  spec: SandboxSpec,
  { listenHost, isolates }: Places,
  startTimeoutMs: number,
): { readonly late: Promise<never>; readonly cancel: () => void } {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<never>((_resolve, reject) => {
    const fail = (): void => {
      if (starting.isListening === true) return;
      const what = progressOf(starting, spec, listenHost);
      const hint = what.startsWith('listens on') && isolates ? PORT_HINT : SLOW_START_HINT;
      reject(new BatonError('trial-failed', `the function ${what} within ${startTimeoutMs} ms; ${hint}`));
    };
    timer = setTimeout(fail, startTimeoutMs);
  });
  return { late, cancel: () => clearTimeout(timer) };
}
