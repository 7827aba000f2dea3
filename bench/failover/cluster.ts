/**
 * The cluster whose leaders are killed: three replicas, two data planes, and two workers whose simulated
 * sandboxes start at once.
 */
import { STUB, type BenchCluster, type ClusterPlan } from '../lib/cluster.ts';

export type Hint = 'advisory' | 'probe';

/** More sandboxes than exist at once: that of a cold function lasts some ten seconds at most. */
const CAPACITY = { cpuMillis: 1_000_000, memoryMiB: 1_000_000, sandboxes: 4_000 };
const SMALL = { cpuMillis: 1, memoryMiB: 1 };

export function failoverPlan(hints: readonly Hint[]): ClusterPlan {
  // At this level, workers log every command that they carry out, with its fence.
  const worker = { capacity: CAPACITY, log: { level: 'debug' } };
  return { driver: 'simulated', startMs: 0, keys: { worker, replica: { raft: { hints } } } };
}

/** Cold functions scale to zero as soon as possible, and warm ones always have two sandboxes. */
export function registerFunctions(
  cluster: BenchCluster,
  cold: readonly string[],
  warm: readonly string[],
): Promise<void> {
  const documents = [
    ...cold.map((name) => ({ name, min: 0, stableWindowMs: 1_000, scaleToZeroGraceMs: 0 })),
    ...warm.map((name) => ({ name, min: 2 })),
  ];
  return cluster.register(documents.map((document) => ({ resources: SMALL, ...STUB, ...document })));
}
