/** The counters that show how much CPU time this process could still use (proc_stat(5), and cgroups(7)). */
import { cpuQuotas } from '../host-cores.ts';
import { textOf } from '../kernel-files.ts';

const TICK_MS = 10;

export interface CpuCounters {
  /** The cores on which this process may run, and the sum of their idle times. Both are 0 without /proc. */
  readonly cores: number;
  readonly idleMs: number;
  readonly quotas: readonly { readonly cores: number; readonly usedMs: number | undefined }[];
}

/** @param read the text of a file; empty if there is none */
export function cpuCounters(read: (file: string) => string = textOf): CpuCounters {
  const allowed = /^Cpus_allowed_list:\s*(\S+)/m.exec(read('/proc/self/status'))?.[1] ?? '0-Infinity';
  const ranges = allowed.split(',').map((range) => range.split('-').map(Number));
  const isAllowed = (core: number): boolean =>
    ranges.some(([from = 0, to = from]) => from <= core && core <= to);
  const idleTicks = [...read('/proc/stat').matchAll(/^cpu(\d+) \d+ \d+ \d+ (\d+)/gm)]
    .filter(([, core]) => isAllowed(Number(core)))
    .map(([, , ticks]) => Number(ticks));
  return {
    cores: idleTicks.length,
    idleMs: idleTicks.reduce((sum, ticks) => sum + ticks, 0) * TICK_MS,
    quotas: cpuQuotas(read).map(({ cores, usedMs }) => ({ cores, usedMs: usedMs() })),
  };
}
