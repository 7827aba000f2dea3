/** The figures of one load. */
import type { OpenLoopFigures } from '../../cluster/testbed/load.ts';
import { distribution, round, type Distribution } from '../lib/figures.ts';
import type { Probed } from './probe.ts';

export interface ColdRow {
  /** Requests due in a second; 0 for a closed loop. */
  readonly rate: number;
  /** Starts served in a second. */
  readonly achieved: number;
  /** From the due time to the end of the response. */
  readonly p50Ms: number;
  readonly p99Ms: number;
  /** User and system time of the process that led. */
  readonly leaderCpuUsPerStart: number;
  /** Of the leader, data planes, workers and NATS; not of the load generator. */
  readonly totalCpuUsPerStart: number;
  /** On the JavaScript heaps. */
  readonly allocatedBytesPerStart: number;
  readonly decisionsPerStart: number;
  /** Collections of the young generation, in all processes. */
  readonly youngPausesMs: Distribution;
  /** Responses with status 503. */
  readonly refusedMs: Distribution;
  /** Requests that were neither served nor refused. */
  readonly lost: number;
  /** Requests that were served without a start. */
  readonly warm: number;
  /** Starts beyond one for each request. */
  readonly doubled: number;
  readonly elections: number;
  /** How late the load generator sent: the latencies include it. */
  readonly sentLateP99Ms: number;
}

export type NamedRow = ColdRow & { readonly name: string };

/** The result of one measurement. */
export interface Part {
  /** No result was wrong. */
  readonly ok: boolean;
  readonly rows: readonly NamedRow[];
  /** Further fields for `--json`, and the same for the terminal. */
  readonly figures: object;
  readonly text: string;
}

interface ClusterFigures {
  /** By process. */
  readonly cpuUsPerStart: Readonly<Record<string, number>>;
  readonly leader: string;
  readonly placed: number;
  readonly elections: number;
  readonly probed: readonly Probed[];
}

/** With such a p99, requests queue because the rate is too high. */
const BEHIND_MS = 500;

const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0);

export function coldRow(rate: number, load: OpenLoopFigures, cluster: ClusterFigures): ColdRow {
  const { n: served, p50, p99 } = distribution(load.latenciesMs);
  const { cpuUsPerStart, leader, placed, elections, probed } = cluster;
  const failed = [...load.failures.values()].flat().length;
  const refused = [...load.failures].flatMap(([reason, ms]) => (reason.startsWith('503 ') ? ms : []));
  const perStart = (figure: 'allocatedBytes' | 'decisions'): number =>
    sum(probed.map((one) => one[figure])) / Math.max(1, served);
  return {
    rate,
    achieved: Math.round((Math.min(served, placed) / load.tookMs) * 1_000),
    p50Ms: p50,
    p99Ms: p99,
    leaderCpuUsPerStart: cpuUsPerStart[leader] ?? 0,
    totalCpuUsPerStart: sum(Object.values(cpuUsPerStart)),
    allocatedBytesPerStart: Math.round(perStart('allocatedBytes')),
    decisionsPerStart: round(perStart('decisions')),
    youngPausesMs: distribution(probed.flatMap(({ youngPausesMs }) => youngPausesMs)),
    refusedMs: distribution(refused),
    lost: failed - refused.length,
    warm: Math.max(0, served - placed),
    doubled: Math.max(0, placed - served - failed),
    elections,
    sentLateP99Ms: distribution(load.lateMs).p99,
  };
}

/**
 * Each request was one start. A cluster that falls behind the offered rate may refuse requests, and the cycle
 * may overtake its stops; neither counts as served.
 */
export function holds(rows: readonly ColdRow[]): boolean {
  return rows.every(({ rate, achieved, p99Ms, refusedMs, lost, warm, doubled, elections }) => {
    const isBehind = achieved < rate && p99Ms > BEHIND_MS;
    return lost + doubled + elections === 0 && (isBehind || refusedMs.n + warm === 0);
  });
}

export const highestRate = (rows: readonly ColdRow[]): number =>
  Math.max(...rows.map(({ achieved }) => achieved));

/**
 * The row of the highest offered rate that the cluster kept up with. A saturated cluster serves more, but its
 * latency only reflects the number of callers.
 */
export function headlineOf(curve: readonly ColdRow[]): ColdRow | undefined {
  return curve
    .filter(({ p99Ms, refusedMs }) => p99Ms <= BEHIND_MS && refusedMs.n === 0)
    .toSorted((one, other) => one.rate - other.rate)
    .at(-1);
}
