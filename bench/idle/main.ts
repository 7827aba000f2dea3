/**
 * `npm run bench -- idle [--rest 60 --seconds 30 --tls --host --before DIR --json FILE]`: the CPU, memory
 * and voluntary context switches of a cluster without functions, after `--rest` seconds. It has the processes
 * of `baton up`, with jails. `--host` measures one host of `baton host init` instead, with its agent and
 * supervisor. `--before DIR` measures the built checkout in `DIR` afterwards, and prints the ratios.
 *
 * Exit code 1: this host has no jails.
 *
 * Not measured: kernel threads, and the command that supervises a local cluster in the foreground.
 */
import { randomInt } from 'node:crypto';
import { join } from 'node:path';
import { TestHost } from '../../cluster/testbed/hosts/test-host.ts';
import { systemClock } from '../../src/os/clock.ts';
import { textOf } from '../../src/os/kernel-files.ts';
import { sleep } from '../../src/lib/waiting.ts';
import { examineHost, notIsolated } from '../../src/sandbox/jail/checks/host.ts';
import { proportionalMiB } from '../burst/clones/memory.ts';
import { cpuMsOf, descendantsOf, processesOf, sum, threadsOf } from '../burst/cpu-split.ts';
import { BenchCluster } from '../lib/cluster.ts';
import { round } from '../lib/figures.ts';
import { describeMachine } from '../lib/machine.ts';
import { count, flagsOf, resultFiles, runBench, whole, writeJson, type Bench } from '../lib/program.ts';
import { comparedWith, type Release } from '../lib/releases.ts';
import { table } from '../lib/table.ts';

interface Idle {
  readonly pids: () => readonly number[];
  readonly close: () => Promise<void>;
}

async function openCluster(bench: Bench, { name, program }: Release, tls: boolean): Promise<Idle> {
  const cluster = await BenchCluster.open(bench, name, { isolation: 'jail', tls, program });
  return { pids: () => processesOf(cluster), close: () => cluster.close() };
}

/** The ports of a host are fixed, so it gets a loopback address of its own. */
async function openHost(bench: Bench, { name, program }: Release): Promise<Idle> {
  const address = `127.${randomInt(1, 255)}.${randomInt(256)}.1`;
  const host = new TestHost(join(bench.directory, name), address, { isolation: 'jail', program });
  const close = async (): Promise<void> => {
    await host.stop();
  };
  bench.atEnd(close);
  await host.init('--data-planes', '1');
  const { pid = 0 } = host;
  return { pids: () => [pid, ...descendantsOf(pid)], close };
}

/** By thread. Each counts a sleep, and so a wake-up (proc_pid_status(5)). */
function voluntarySwitches(pids: readonly number[]): ReadonlyMap<string, number> {
  const countOf = (thread: string): number =>
    Number(/^voluntary_ctxt_switches:\s+(\d+)/m.exec(textOf(`${thread}/status`))?.[1] ?? 0);
  return new Map(pids.flatMap(threadsOf).map((thread) => [thread, countOf(thread)]));
}

await runBench('bench idle', async (bench) => {
  const flags = flagsOf({
    rest: { type: 'string', default: '60' },
    seconds: { type: 'string', default: '30' },
    tls: { type: 'boolean', default: false },
    host: { type: 'boolean', default: false },
    before: { type: 'string' },
    json: { type: 'string' },
  });
  const tls = flags.tls || flags.host;
  const restMs = whole('rest', flags.rest) * 1_000;
  const measuredMs = count('seconds', flags.seconds) * 1_000;
  const releases = comparedWith(flags.before);
  const { json } = resultFiles(flags);
  const host = await examineHost({ runtime: 'crun' });
  if (!host.canIsolate) throw notIsolated(host);
  const rows = [];
  for (const release of releases) {
    const idle = await (flags.host ? openHost(bench, release) : openCluster(bench, release, tls));
    await sleep(systemClock, restMs);
    const beforeMs = cpuMsOf(idle.pids());
    const earlier = voluntarySwitches(idle.pids());
    await sleep(systemClock, measuredMs);
    const switches = Array.from(
      voluntarySwitches(idle.pids()),
      ([thread, now]) => now - (earlier.get(thread) ?? 0),
    );
    const corePercent = round((100 * (cpuMsOf(idle.pids()) - beforeMs)) / measuredMs);
    rows.push({
      build: release.name,
      corePercent,
      memoryMiB: Math.round(proportionalMiB(idle.pids())),
      switchesPerSecond: Math.round((1_000 * sum(switches)) / measuredMs),
    });
    await idle.close();
  }
  const figures = ['corePercent', 'memoryMiB', 'switchesPerSecond'] as const;
  const lines = rows.map((row) => [row.build, ...figures.map((figure) => `${row[figure]}`)]);
  const [now, before] = rows;
  if (now && before)
    lines.push(['ratio', ...figures.map((figure) => (now[figure] / before[figure]).toFixed(2))]);
  const title = flags.host ? 'idle host' : 'idle cluster';
  process.stdout.write(table([[title, '% of a core', 'MiB', 'context switches/s'], ...lines]));
  writeJson(json, { ok: true, rows, tls, host: flags.host, machine: describeMachine(bench.directory) });
  return true;
});
