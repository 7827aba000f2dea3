/** The processes of a sandbox, from Linux' /proc or from the table that `ps` prints. */
import { readlinkSync } from 'node:fs';
import { basename } from 'node:path';
import { textOf } from '../../../os/kernel-files.ts';
import { childrenOf, groupOf, hasDefaultAction } from './proc.ts';

export interface TreeProcess {
  readonly pid: number;
  /** Its process group, if that is known. */
  readonly group?: number | undefined;
  /** Its arguments, with NUL between them. */
  readonly line: string;
  /** It handles or ignores the signal. */
  readonly handles: boolean;
  /** The names of the pipes at its standard input and output. */
  readonly input?: string | undefined;
  readonly output?: string | undefined;
  readonly children: () => readonly TreeProcess[];
}

export const nameOf = ({ line }: TreeProcess): string => basename(line.split('\0', 1)[0] ?? '');

export const descendantsOf = (one: TreeProcess): TreeProcess[] =>
  one.children().flatMap((child) => [child, ...descendantsOf(child)]);

/** Leaves out the processes that have ended. */
export function treesAt(pids: readonly number[], signal: NodeJS.Signals): TreeProcess[] {
  return pids
    .filter((pid) => groupOf(pid) !== undefined)
    .map((pid) => ({
      pid,
      group: groupOf(pid),
      line: textOf(`/proc/${pid}/cmdline`),
      handles: !hasDefaultAction(pid, signal),
      input: pipeAt(pid, 0),
      output: pipeAt(pid, 1),
      children: () => treesAt(childrenOf(pid), signal),
    }));
}

/**
 * The processes without a parent in the table, whose last column is the name. It shows no handlers, so each
 * process is taken to have one.
 * @param group only the rows with this PGID count
 */
export function treesIn(table: string, group?: number): TreeProcess[] {
  const [titles = [], ...lines] = table
    .trim()
    .split('\n')
    .map((line) => line.trim().split(/\s+/));
  const column = (cells: readonly string[], title: string): number => Number(cells[titles.indexOf(title)]);
  const rows = lines.filter((cells) => group === undefined || column(cells, 'PGID') === group);
  const treeOf = (cells: readonly string[]): TreeProcess => ({
    pid: column(cells, 'PID'),
    line: cells.slice(titles.length - 1).join(' '),
    handles: true,
    children: () => rows.filter((other) => column(other, 'PPID') === column(cells, 'PID')).map(treeOf),
  });
  const pids = new Set(rows.map((cells) => column(cells, 'PID')));
  return rows.filter((cells) => !pids.has(column(cells, 'PPID'))).map(treeOf);
}

/** Both ends of a pipe have the same name (proc_pid_fd(5)). */
function pipeAt(pid: number, fd: number): string | undefined {
  try {
    const target = readlinkSync(`/proc/${pid}/fd/${fd}`);
    return target.startsWith('pipe:') ? target : undefined;
  } catch {
    return undefined;
  }
}
