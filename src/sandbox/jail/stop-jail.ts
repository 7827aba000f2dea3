/**
 * Applies the rule of process/stopping.ts to the three kinds of jails. Each function resolves when its work
 * is done, or the jail has ended.
 */
import { systemClock } from '../../os/clock.ts';
import { until } from '../../lib/waiting.ts';
import { childrenOf, groupOf, hasDefaultAction, send } from '../process/inspection/proc.ts';
import { descendantsOf, treesAt, treesIn } from '../process/inspection/process-tree.ts';
import { programsAt, stopProcesses, type Stoppable } from '../process/stopping.ts';

const POLLING = { everyMs: 50 };

export interface JailStop extends Pick<Stoppable, 'isOver' | 'children'> {
  readonly signal: NodeJS.Signals;
}

/** At the signal, baton's init begins to wait for orphans. */
export function stopBelowInit(init: number, { signal, ...stop }: JailStop): Promise<void> {
  send(init, signal);
  return stopProcesses({
    roots: () => treesAt(childrenOf(init), signal),
    signal: (pid) => send(pid, signal),
    ...stop,
  });
}

/**
 * The host does not see the processes inside gVisor.
 * @param runsc returns the output of a command, or nothing if it fails
 */
export async function stopInGvisor(
  { id, hasInit }: { readonly id: string; readonly hasInit: boolean },
  runsc: (...words: readonly string[]) => Promise<string>,
  { signal, ...stop }: JailStop,
): Promise<void> {
  const isForAll = !hasInit && stop.children?.rule === 'at-once';
  await runsc('kill', ...(isForAll ? ['--all'] : []), id, signal);
  if (!hasInit) return;
  await stopProcesses({
    roots: async () => treesIn(await runsc('ps', id)).flatMap((init) => init.children()),
    signal: (pid) => runsc('kill', '--pid', String(pid), id, signal),
    ...stop,
  });
}

/**
 * An image's jail ends with its own first process, so a shell gets the signal only after its programs have
 * exited.
 */
export async function stopImage(
  first: number,
  kill: () => void,
  { signal, isOver, children }: JailStop,
): Promise<void> {
  const all = treesAt([first], signal).flatMap(programsAt);
  if (children?.rule === 'at-once') for (const { pid } of all.flatMap(descendantsOf)) send(pid, signal);
  const programs = all.filter(({ pid }) => pid !== first);
  // The shell of `serve & tail -f log` would exit with `tail`.
  const handling = programs.filter(({ handles }) => handles);
  const awaited = handling.length > 0 ? handling : programs;
  for (const { pid } of awaited) send(pid, signal);
  await until(systemClock, () => isOver() || awaited.every(({ pid }) => groupOf(pid) === undefined), POLLING);
  if (isOver()) return;
  send(first, signal);
  // The kernel keeps a signal from the first process of a PID namespace if its action is the default one
  // (pid_namespaces(7)). Some programs, Node among them, handle it, and then send it to themselves again with
  // the default action.
  await until(systemClock, () => isOver() || hasDefaultAction(first, signal), POLLING);
  if (!isOver()) kill();
}
