/**
 * The cluster that a trace is replayed against: real processes, and simulated sandboxes that are busy for as
 * long as a request says.
 */
import { BenchCluster } from '../lib/cluster.ts';
import type { Bench } from '../lib/program.ts';
import type { Needs } from './trace.ts';

const WORKERS = 2;
/** A worker's capacity over its share of the trace's needs, because placement need not be even. */
const ROOM = 2;
/** Of functions whose trace does not say. */
export const MEMORY_MIB = 128;
export const CPU_MILLIS = 10;
/**
 * The time that a function may take beyond the longest execution, and a request beyond its function. It
 * exceeds the longest wait in a queue.
 */
export const SLACK_MS = 60_000;

/**
 * Three replicas, two data planes, one NATS server, and simulated workers with room for all that the trace
 * needs. With TLS, each has an entry.
 */
export function openTraceCluster(
  bench: Bench,
  { sandboxes, memoryMiB, longestMs }: Needs,
  tls: boolean,
): Promise<BenchCluster> {
  const share = (needed: number): number => Math.ceil((needed * ROOM) / WORKERS);
  const capacity = {
    sandboxes: share(sandboxes),
    memoryMiB: share(memoryMiB),
    cpuMillis: share(sandboxes * CPU_MILLIS),
  };
  const entry = tls ? { host: '127.0.0.1', listenHost: '127.0.0.1', entryPort: 0 } : {};
  return BenchCluster.open(bench, 'cluster', {
    requestTimeoutMs: longestMs + 2 * SLACK_MS,
    workers: WORKERS,
    driver: 'simulated',
    startMs: 0,
    tls,
    keys: { worker: { capacity, ...entry } },
  });
}
