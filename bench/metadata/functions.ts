/**
 * `--functions N`: so many functions are registered in a cluster that has data planes and workers. How long
 * it takes, and what all processes use at rest before and after.
 */
import { systemClock } from '../../src/os/clock.ts';
import { sleep } from '../../src/lib/waiting.ts';
import { BenchCluster, IN_FLIGHT, simulatedFleet, STUB } from '../lib/cluster.ts';
import { round } from '../lib/figures.ts';
import { CpuMeter, describeMachine, type Machine } from '../lib/machine.ts';
import type { Bench } from '../lib/program.ts';
import { table } from '../lib/table.ts';

/**
 * Data planes write their table files, and Node compiles and collects garbage, for a while after a change.
 */
const CALM_MS = 10_000;
const REST_MS = 10_000;

/** By process; `all` is their sum. */
type Cpu = Readonly<Record<string, number>>;

export interface FunctionsResult {
  readonly machine: Machine;
  readonly functions: number;
  readonly leader: string;
  /** From the first call to the last answer. */
  readonly seconds: number;
  readonly perSecond: number;
  /** From the last answer until every data plane has all functions. */
  readonly knownAfterMs: number;
  /** Milliseconds of CPU time during the registrations. */
  readonly cpuMs: Cpu;
  /** Percent of a core. */
  readonly restBefore: Cpu;
  readonly restAfter: Cpu;
}

export async function measureFunctions(functions: number, bench: Bench): Promise<FunctionsResult> {
  const cluster = await BenchCluster.open(bench, 'functions', simulatedFleet(10));
  const pids = cluster.pids();
  const restBefore = await atRest(pids);
  bench.say(`idle: ${restBefore['all']} % of a core; registering ${functions} functions`);

  const meter = new CpuMeter({ ...pids, callers: process.pid });
  const documents = Array.from({ length: functions }, (_, n) => ({ name: `fn-${n}`, ...STUB }));
  const beganMs = performance.now();
  await cluster.register(documents);
  const tookMs = performance.now() - beganMs;
  const cpuMs = withSum(meter.total());
  await cluster.untilKnown();
  const knownAfterMs = Math.round(performance.now() - beganMs - tookMs);
  bench.say(`took ${round(tookMs / 1_000)} s; measuring idle CPU`);

  const restAfter = await atRest(pids);
  const seconds = round(tookMs / 1_000);
  return {
    machine: describeMachine(bench.directory),
    functions,
    leader: (await cluster.untilLeader()).id,
    seconds,
    perSecond: Math.round((functions * 1_000) / tookMs),
    knownAfterMs,
    cpuMs,
    restBefore,
    restAfter,
  };
}

async function atRest(pids: Readonly<Record<string, number>>): Promise<Cpu> {
  await sleep(systemClock, CALM_MS);
  const meter = new CpuMeter(pids);
  await sleep(systemClock, REST_MS);
  const used = Object.entries(meter.total()).map(([id, ms]) => [id, round((100 * ms) / REST_MS)]);
  return withSum(Object.fromEntries(used) as Cpu);
}

function withSum(cpu: Cpu): Cpu {
  return { ...cpu, all: round(Object.values(cpu).reduce((sum, used) => sum + used, 0)) };
}

export function functionsTable(result: FunctionsResult): string {
  const { functions, seconds, perSecond, leader, cpuMs, restBefore, restAfter } = result;
  const name = (id: string): string => (id === leader ? `${id}, leader` : id);
  return [
    `  ${functions} registrations, ${IN_FLIGHT} in flight: ${seconds} s, ${perSecond}/s\n`,
    table([
      ['CPU', 'registering, ms', 'idle CPU before, %', 'idle CPU after, %'],
      ...Object.keys(cpuMs).map((id) => [
        name(id),
        String(cpuMs[id]),
        String(restBefore[id] ?? ''),
        String(restAfter[id] ?? ''),
      ]),
    ]),
  ].join('\n');
}
