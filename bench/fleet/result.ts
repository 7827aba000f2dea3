/** The plan and the figures of `bench -- fleet`, and how they are judged. */
import { round, type Distribution } from '../lib/figures.ts';

export interface Size {
  readonly hosts: number;
  readonly functions: number;
}

/** One cluster, which grows through its sizes. */
export interface Series {
  readonly grows: keyof Size;
  readonly sizes: readonly Size[];
  readonly restMs: number;
  readonly idleMs: number;
  readonly rounds: number;
  /** Deployments at the last size. */
  readonly atOnce: number;
  /** At the last size. Undefined: no idle watch and no burst. */
  readonly settling:
    { readonly watchMs: number; readonly burstMs: number; readonly loops: number } | undefined;
}

/** Of all hosts together, unless a name has the leader's. */
export interface Idle {
  readonly corePercent: number;
  readonly memoryMiB: number;
  readonly sentKiBPerSecond: number;
  readonly leaderCorePercent: number;
  readonly leaderMemoryMiB: number;
  readonly leaderKiBPerSecond: number;
  readonly connections: number;
}

/** Of the command line, with its own start. Bytes count in both directions. */
export interface Cost {
  readonly ms: Distribution;
  readonly kiB: number;
}

export interface Row extends Size {
  readonly grows: Series['grows'];
  readonly idle: Idle;
  readonly deploy: Cost;
  readonly list: Cost;
  readonly status: Cost;
  readonly backup: Cost;
  readonly failoverMs: number;
  readonly restartMs: number;
  readonly restoreMs: number;
  readonly loadAverage: number;
}

export interface Settling {
  readonly hosts: number;
  readonly watchMs: number;
  readonly idleElections: number;
  readonly burstMs: number;
  /** During the burst and the recovery. */
  readonly burstElections: number;
  /** From the end of the burst. Null: it did not become healthy. */
  readonly healthyMs: number | null;
  /** Right after the burst. Far more than at rest means that probes or reconnections sustain the load. */
  readonly afterBurst: Idle;
}

export interface SeriesResult {
  readonly rows: readonly Row[];
  readonly atOnce: Size & { readonly deployments: number; readonly errors: readonly string[] };
  readonly settling: Settling | undefined;
}

export const FIGURES: Readonly<Record<string, (row: Row) => number>> = {
  'idle CPU, % of a core': ({ idle }) => idle.corePercent,
  'idle CPU of the leader’s host': ({ idle }) => idle.leaderCorePercent,
  'memory, MiB': ({ idle }) => idle.memoryMiB,
  'memory of the leader’s host': ({ idle }) => idle.leaderMemoryMiB,
  'idle traffic, KiB/s': ({ idle }) => idle.sentKiBPerSecond,
  'idle traffic from the leader’s host': ({ idle }) => idle.leaderKiBPerSecond,
  connections: ({ idle }) => idle.connections,
  'deploy, ms': ({ deploy }) => deploy.ms.p50,
  'deploy, KiB': ({ deploy }) => deploy.kiB,
  'list, ms': ({ list }) => list.ms.p50,
  'list, KiB': ({ list }) => list.kiB,
  'status, ms': ({ status }) => status.ms.p50,
  'status, KiB': ({ status }) => status.kiB,
  'failover, ms': ({ failoverMs }) => failoverMs,
  'restart of a replica, ms': ({ restartMs }) => restartMs,
  'backup, ms': ({ backup }) => backup.ms.p50,
  'backup, KiB': ({ backup }) => backup.kiB,
  'restore, ms': ({ restoreMs }) => restoreMs,
};

const DEPLOY_GROWTH = 1.5;
const HEALTHY_MS = 60_000;

/** One line for each target that the series misses. Growth counts from its first size to its last. */
export function missesOf({ rows, settling }: SeriesResult): string[] {
  const misses: string[] = [];
  const first = rows.at(0);
  const last = rows.at(-1);
  if (first === undefined || last === undefined) return misses;
  const { grows } = first;
  for (const [name, figureOf] of Object.entries(FIGURES)) {
    // Every data plane connects to every worker.
    if (grows === 'hosts' && name === 'connections') continue;
    const allowed =
      grows === 'functions' && name.startsWith('deploy') ? DEPLOY_GROWTH : last[grows] / first[grows];
    const growth = figureOf(last) / figureOf(first);
    if (growth > allowed)
      misses.push(`${name}: ${round(growth)} × at ${last[grows]} ${grows}, above ${round(allowed)} ×`);
  }
  if (settling === undefined) return misses;
  if (settling.idleElections > 0) misses.push(`${settling.hosts} idle hosts had an election`);
  if ((settling.healthyMs ?? Infinity) > HEALTHY_MS)
    misses.push(`${settling.hosts} hosts were not healthy a minute after the burst`);
  return misses;
}
