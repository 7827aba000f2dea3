/** The cluster whose cold starts are measured. */
import { BenchCluster, simulatedFleet, STUB, type ClusterPlan } from '../lib/cluster.ts';
import type { Bench } from '../lib/program.ts';

/** Each has room for 256, because placement need not be even. */
const SANDBOXES_PER_WORKER = 200;
/** No sandbox ends while others start. */
const KEYS = { resources: { cpuMillis: 10, memoryMiB: 16 }, scaleToZeroGraceMs: 3_600_000 };

/** Three replicas, two data planes, one NATS server, and simulated workers with room for `sandboxes`. */
export function openColdCluster(
  bench: Bench,
  name: string,
  sandboxes: number,
  plan: ClusterPlan = {},
): Promise<BenchCluster> {
  return BenchCluster.open(bench, name, {
    ...simulatedFleet(Math.ceil(sandboxes / SANDBOXES_PER_WORKER)),
    ...plan,
  });
}

/** Resolves when every data plane knows the functions, and earlier sandboxes are gone. */
export async function registerCold(
  cluster: BenchCluster,
  names: readonly string[],
  keys: object = {},
): Promise<void> {
  await cluster.register(names.map((name) => ({ name, ...STUB, ...KEYS, ...keys })));
  await cluster.untilAtZero();
}
