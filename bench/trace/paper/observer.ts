/** Samples the cluster and its machine during a replay. */
import { readFileSync } from 'node:fs';
import { systemClock } from '../../../src/os/clock.ts';
import { sleep } from '../../../src/lib/waiting.ts';
import { machineMs } from '../../burst/cpu-split.ts';
import type { BenchCluster } from '../../lib/cluster.ts';

/** A long list takes CPU from the starts. */
const EVERY_MS = 5_000;

export interface Observation {
  /** Since the beginning of the replay. */
  readonly atMs: number;
  /** The sandboxes that have been seen ready so far. */
  readonly starts: number;
  /** The sandboxes that are ready, by function. */
  readonly sandboxes: ReadonlyMap<string, number>;
  /** Of the whole machine, with the load generator. */
  readonly cpuMs: number;
  readonly memoryMiB: number;
}

/** Without cached files. */
export function machineMemoryMiB(): number {
  const meminfo = readFileSync('/proc/meminfo', 'utf8');
  const kiBOf = (name: string): number => Number(new RegExp(`^${name}: +(\\d+)`, 'm').exec(meminfo)?.[1]);
  return (kiBOf('MemTotal') - kiBOf('MemAvailable')) / 1_024;
}

/** Resolves with one more observation after the signal. */
export async function observe(cluster: BenchCluster, over: AbortSignal): Promise<Observation[]> {
  const beganMs = systemClock.now();
  const observations: Observation[] = [];
  const seen = new Set<string>();
  for (;;) {
    const sandboxes = new Map<string, number>();
    const { rows } = await cluster.api.call('listSandboxes', {});
    for (const row of rows.filter(({ state }) => state === 'ready')) {
      seen.add(row.id);
      sandboxes.set(row.function, (sandboxes.get(row.function) ?? 0) + 1);
    }
    observations.push({
      atMs: systemClock.now() - beganMs,
      starts: seen.size,
      sandboxes,
      cpuMs: machineMs(),
      memoryMiB: machineMemoryMiB(),
    });
    if (over.aborted) return observations;
    await sleep(systemClock, EVERY_MS);
  }
}
