/**
 * Reads from /proc what processes hold, whether they are stopped, and which processes of a cluster are left.
 */
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { join, resolve } from 'node:path';
import type { Usage } from './verifiers/resources.ts';

interface Process {
  readonly pid: number;
  readonly parent: number;
  readonly state: string;
}

/** Undefined: it ended meanwhile. */
function read(pid: number | string, file: string): string | undefined {
  try {
    return readFileSync(`/proc/${pid}/${file}`, 'utf8');
  } catch {
    return undefined;
  }
}

function processes(): Process[] {
  return readdirSync('/proc').flatMap((name) => (/^\d+$/.test(name) ? (processOf(name) ?? []) : []));
}

/** Undefined: it has ended. */
function processOf(pid: number | string): Process | undefined {
  const stat = read(pid, 'stat');
  if (stat === undefined) return undefined;
  // The name in parentheses may hold anything.
  const [state = '', parent = '0'] = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  return state === 'Z' ? undefined : { pid: Number(pid), parent: Number(parent), state };
}

export function isStopped(pid: number): boolean {
  return processOf(pid)?.state === 'T';
}

/**
 * By pid, without processes that have ended. The system's tables take milliseconds to read, so they are read
 * once for all.
 */
export function usageOf(pids: readonly number[]): Map<number, Usage> {
  const listening = listeningInodes();
  const all = processes();
  const usage = new Map<number, Usage>();
  for (const pid of pids) {
    const status = read(pid, 'status');
    if (status === undefined) continue;
    const links = descriptors(pid);
    usage.set(pid, {
      rssMiB: Math.round(field(status, 'VmRSS') / 1_024),
      threads: field(status, 'Threads'),
      fds: links.length,
      ports: links.filter((link) => listening.has(link)).length,
      processes: family(pid, all),
    });
  }
  return usage;
}

/** What it has in memory, in MiB: cheap enough to be asked again and again. 0: it is gone. */
export function memoryOf(pid: number): number {
  return Math.round(field(read(pid, 'status') ?? '', 'VmRSS') / 1_024);
}

/**
 * The CPU time of a process and its descendants, including those that have ended (proc_pid_stat(5),
 * proc_tid_children(5)).
 */
export function familyCpuMs(pid: number): number {
  const TICK_MS = 10;
  const stat = read(pid, 'stat') ?? '';
  // utime, stime, cutime and cstime.
  const ticks = stat
    .slice(stat.lastIndexOf(')') + 2)
    .split(' ')
    .slice(11, 15);
  const children = read(pid, `task/${pid}/children`)?.match(/\d+/g) ?? [];
  const ownMs = ticks.reduce((sum, count) => sum + Number(count) * TICK_MS, 0);
  return children.reduce((sum, child) => sum + familyCpuMs(Number(child)), ownMs);
}

function field(status: string, name: string): number {
  return Number(new RegExp(`^${name}:\\s+(\\d+)`, 'm').exec(status)?.[1] ?? 0);
}

/** The number of the next descriptor that it opens. */
export function firstFreeDescriptor(pid: number): number {
  const open = new Set(readdirSync(`/proc/${pid}/fd`).map(Number));
  let free = 0;
  while (open.has(free)) free++;
  return free;
}

function descriptors(pid: number): string[] {
  try {
    return readdirSync(`/proc/${pid}/fd`).flatMap((fd) => {
      try {
        return [readlinkSync(`/proc/${pid}/fd/${fd}`)];
      } catch {
        return [];
      }
    });
  } catch {
    return [];
  }
}

/** Inodes, as descriptors name them. */
function listeningInodes(): Set<string> {
  const LISTEN = '0A';
  return new Set(
    connections()
      .filter(([, , , state]) => state === LISTEN)
      .map((column) => `socket:[${column[9]}]`),
  );
}

/**
 * The callers' own ports of connections to this port. Connections that are closed on this side do not count.
 */
export function callersOf(port: number): Set<number> {
  const ESTABLISHED = '01';
  const portOf = (address = ''): number => Number.parseInt(address.split(':')[1] ?? '', 16);
  return new Set(
    connections()
      .filter(([, local, , state]) => state === ESTABLISHED && portOf(local) === port)
      .map(([, , remote]) => portOf(remote)),
  );
}

/** Columns of the system's table. */
function connections(): string[][] {
  const lines = ['net/tcp', 'net/tcp6'].flatMap((file) => (read('self', file) ?? '').split('\n').slice(1));
  return lines.map((line) => line.trim().split(/\s+/));
}

function family(pid: number, all: readonly Process[]): number {
  const members = new Set([pid]);
  for (let before = 0; before !== members.size;) {
    before = members.size;
    for (const one of all) if (members.has(one.parent)) members.add(one.pid);
  }
  const parents = new Map(all.map((one) => [one.pid, one.parent]));
  for (const cell of all.filter((one) => members.has(one.pid) && isStemCell(one.pid))) {
    // With the first process and the OCI runtime of its jail.
    for (let one: number | undefined = cell.pid; one !== undefined && one !== pid; one = parents.get(one))
      members.delete(one);
  }
  return members.size;
}

export function isSandbox(pid: number, id: string): boolean {
  return read(pid, 'environ')?.includes(`BATON_SANDBOX=${id}\0`) === true;
}

/** With a function it would have changed to that function's directory. */
function isStemCell(pid: number): boolean {
  try {
    return read(pid, 'cmdline')?.endsWith(`\0${readlinkSync(`/proc/${pid}/cwd`)}/shim.cjs\0`) === true;
  } catch {
    return false;
  }
}

const STARTED_WITH = ['config.json', 'nats.conf', 'proxies.json'] as const;

/**
 * Command lines of everything that belongs to the cluster of this directory: processes that name it,
 * guardians, and sandboxes, which carry the mark of their worker's directory (docs/internals/adr/0006).
 */
export function processesOf(directory: string, ids: readonly string[]): string[] {
  // Compared by how they were started: an editor that has a log open does not count.
  const own = ids.flatMap((id) => STARTED_WITH.map((file) => join(resolve(directory), id, file)));
  const marks = ids.map((id) => markOf(join(directory, id, 'state')));
  return processes().flatMap(({ pid }) => {
    if (pid === process.pid) return [];
    const line = (read(pid, 'cmdline') ?? '').replaceAll('\0', ' ').trim();
    const environment = read(pid, 'environ') ?? '';
    const isNamed = own.some((path) => line.includes(path));
    const isMarked = marks.some(
      (mark) => environment.includes(`BATON_WORKER_LIFE=${mark}.`) || line.includes(` ${mark}.`),
    );
    return isNamed || isMarked ? [`${pid}: ${line}`] : [];
  });
}

const markOf = (workerDirectory: string): string =>
  createHash('sha256').update(resolve(workerDirectory)).digest('hex').slice(0, 10);
