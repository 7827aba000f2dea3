/**
 * Where the slowest percent of cold starts waits: by the stages of `Server-Timing`, and by the scheduler's
 * counters for each process.
 */
import { readFileSync } from 'node:fs';
import { Caller, failureOf } from '../../cluster/testbed/caller.ts';
import { systemClock } from '../../src/os/clock.ts';
import { REQUEST_TIMEOUT_MS } from '../lib/cluster.ts';
import { round } from '../lib/figures.ts';
import { cpuUs } from '../lib/machine.ts';
import { table } from '../lib/table.ts';
import { Cycle, type Setup } from './cycle.ts';
import type { Callers } from './loads.ts';
import { holds, type Part } from './result.ts';

interface ThreadTimes {
  readonly mainUs: number;
  /** In Node, mostly V8's compilers and collector. */
  readonly otherThreadsUs: number;
  /** The main thread waited for a core. */
  readonly waitUs: number;
}

interface Tail {
  /**
   * Means. The stage `caller` is the rest: the load generator, and the time until the data plane reads the
   * request.
   */
  readonly stages: readonly { readonly stage: string; readonly allMs: number; readonly slowestMs: number }[];
  /** For each start. */
  readonly processes: readonly (ThreadTimes & { readonly id: string })[];
}

type Stages = ReadonlyMap<string, number>;

/** https://docs.kernel.org/scheduler/sched-stats.html */
function threadTimes(pid: number): ThreadTimes {
  const [ranNs = 0, waitedNs = 0] = readFileSync(`/proc/${pid}/schedstat`, 'utf8').split(' ').map(Number);
  return { mainUs: ranNs / 1_000, otherThreadsUs: cpuUs(pid) - ranNs / 1_000, waitUs: waitedNs / 1_000 };
}

function stagesOf(serverTiming: string, totalMs: number): Stages {
  const entries = serverTiming.matchAll(/(\w+);dur=([\d.]+)/g);
  const stages = new Map(Array.from(entries, ([, name = '', ms]) => [name, Number(ms)]));
  const insideMs = [...stages.values()].reduce((sum, ms) => sum + ms, 0);
  return stages.set('caller', totalMs - insideMs).set('total', totalMs);
}

function meanOf(starts: readonly Stages[], stage: string): number {
  return round(starts.reduce((sum, stages) => sum + (stages.get(stage) ?? 0), 0) / starts.length);
}

export async function measureTail(setup: Setup, callers: Callers): Promise<Part> {
  const cycle = await Cycle.open(setup, 'tail');
  const { cluster } = cycle;
  await Cycle.warmUp([cycle], setup);
  await cluster.untilAtZero();
  const urls = cluster.dataPlanes.slice(0, 1).map(({ url }) => url);
  const caller = new Caller(urls, REQUEST_TIMEOUT_MS, 'x-baton-timing: 1\r\n');
  setup.bench.atEnd(async () => caller.close());
  await caller.connect();
  const { id: leader } = await cluster.untilLeader();
  const began = Object.entries(cluster.pids()).map(([id, pid]) => ({ id, pid, before: threadTimes(pid) }));
  const starts: Stages[] = [];
  const row = await cycle.measure(callers, (n, onEnd, dueMs) =>
    caller.get(n, cycle.nextPath(), (answer) => {
      if (answer.status === 200) starts.push(stagesOf(answer.serverTiming ?? '', systemClock.now() - dueMs));
      onEnd(failureOf(answer));
    }),
  );
  const processes = began.map(({ id, pid, before }) => {
    const after = threadTimes(pid);
    const used = (time: keyof ThreadTimes): number =>
      Math.max(0, Math.round((after[time] - before[time]) / starts.length));
    return {
      id: id === leader ? `${id} (leader)` : id,
      mainUs: used('mainUs'),
      otherThreadsUs: used('otherThreadsUs'),
      waitUs: used('waitUs'),
    };
  });
  await cluster.close();
  starts.sort((a, b) => (a.get('total') ?? 0) - (b.get('total') ?? 0));
  const slowest = starts.slice(-Math.ceil(starts.length / 100));
  const stages = [...new Set(starts.flatMap((one) => [...one.keys()]))].map((stage) => ({
    stage,
    allMs: meanOf(starts, stage),
    slowestMs: meanOf(slowest, stage),
  }));
  const tail = { stages, processes };
  return {
    ok: holds([row]),
    rows: [{ name: 'with timing', ...row }],
    figures: { tail },
    text: tailTable(tail),
  };
}

function tailTable({ stages, processes }: Tail): string {
  return [
    table([
      ['stage, mean ms', 'all starts', 'slowest 1 %'],
      ...stages.map(({ stage, allMs, slowestMs }) => [stage, `${allMs}`, `${slowestMs}`]),
    ]),
    table([
      ['µs per start', 'main thread', 'other threads', 'wait for a core'],
      ...processes.map((row) => [row.id, `${row.mainUs}`, `${row.otherThreadsUs}`, `${row.waitUs}`]),
    ]),
  ].join('\n');
}
