/** Signals a sandbox's process group without breaking the pipeline behind its server. */
import { readlinkSync } from 'node:fs';
import { childrenOf, groupOf, hasDefaultAction, send } from './proc.ts';

/** The `tee` of `serve | tee` must outlast a server that writes during its shutdown. It ends by itself when its input does. */
export function signalGroup(group: number, signal: NodeJS.Signals): void {
  const members = signal === 'SIGKILL' ? [] : treeOf(group).filter((pid) => groupOf(pid) === group);
  const others = new Set(members.filter((pid) => hasDefaultAction(pid, signal)));
  const writers = members.filter((pid) => !others.has(pid));
  const signaled = new Set(members);
  // The loop also visits the readers that it appends.
  for (const writer of writers) {
    const pipe = pipeAt(writer, 1);
    for (const pid of pipe === undefined ? [] : others) {
      if (pipeAt(pid, 0) !== pipe) continue;
      others.delete(pid);
      signaled.delete(pid);
      writers.push(pid);
    }
  }
  if (signaled.size === members.length) send(-group, signal);
  else for (const pid of signaled) send(pid, signal);
}

const treeOf = (pid: number): number[] => [pid, ...childrenOf(pid).flatMap(treeOf)];

/** Both ends of a pipe have the same name (proc_pid_fd(5)). */
function pipeAt(pid: number, fd: number): string | undefined {
  try {
    const target = readlinkSync(`/proc/${pid}/fd/${fd}`);
    return target.startsWith('pipe:') ? target : undefined;
  } catch {
    return undefined;
  }
}
