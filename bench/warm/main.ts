/**
 * `npm run bench:warm [-- --rounds 5 --seconds 3 --warm-up 30 --json FILE --svg FILE]`: warm invocations beside nginx, haproxy and a plain
 * proxy of `node:http` and undici, all before the same upstream, one after the other in each round. Figures are medians over the rounds.
 * Where the host has jails, a second cluster has that upstream in one.
 *
 * Exit code 1: baton needs more CPU per request, or has a higher p99, than wanted beside nginx; or a request failed.
 *
 * Not measured: other hosts, TLS, uploads, many functions at once.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { examineHost } from '../../src/sandbox/jail/host.ts';
import { cpuUs, describeMachine, loadAverage, rssMiB } from '../lib/machine.ts';
import { count, flagsOf, resultFiles, runBench, whole, writeJson, type Bench } from '../lib/program.ts';
import { demandPrograms } from '../lib/programs.ts';
import { ReplicaSet } from '../lib/replica-set.ts';
import { LoadGenerator, type Load } from './load.ts';
import { startProxies, type Target } from './proxies.ts';
import { warmSvg, warmTable } from './report.ts';
import { LOADS, overRounds, SMALL_BYTES, type WarmRow } from './result.ts';
import { deployUpstream, FUNCTION } from './upstream.ts';

await runBench('bench:warm', async (bench) => {
  const flags = flagsOf({
    rounds: { type: 'string', default: '5' },
    seconds: { type: 'string', default: '3' },
    'warm-up': { type: 'string', default: '30' },
    json: { type: 'string' },
    svg: { type: 'string' },
  });
  const times = count('rounds', flags.rounds);
  const seconds = count('seconds', flags.seconds);
  const warmUp = whole('warm-up', flags['warm-up']);
  const { json, svg } = resultFiles(flags);
  demandPrograms('nginx', 'haproxy', 'wrk');
  const baton = await startBaton(bench, 'baton', 'none');
  const targets = [...(await startProxies(bench, baton.upstream)), baton];
  const { canIsolate, obstacle } = await examineHost({ runtime: 'crun' });
  if (canIsolate) targets.push(await startBaton(bench, 'baton, jailed', 'jail'));
  else bench.say(`no row for a jailed program: ${obstacle}`);
  const generator = new LoadGenerator(bench.directory, FUNCTION);
  if (warmUp > 0) {
    // Node compiles what runs often, for as long as a minute.
    bench.say(`warming up for ${warmUp} s each`);
    for (const { address } of targets.filter(({ name }) => /^(?:node|baton)/.test(name)))
      await generator.run(address, { connections: 32, bodyBytes: SMALL_BYTES }, warmUp);
  }
  const rounds: WarmRow[][] = [];
  while (rounds.length < times) {
    bench.say(`round ${rounds.length + 1} of ${times}`);
    const rows: WarmRow[] = [];
    for (const load of LOADS)
      for (const target of targets) rows.push(await measure(generator, target, load, seconds));
    rounds.push(rows);
  }
  const result = overRounds(rounds);
  const machine = describeMachine(bench.directory);
  process.stdout.write(warmTable(result, machine));
  writeJson(json, { ...result, rounds: times, seconds, loadAverage: loadAverage(), machine });
  if (svg !== undefined) writeFileSync(svg, warmSvg(result, machine));
  return result.ok;
});

async function startBaton(
  bench: Bench,
  name: string,
  isolation: 'none' | 'jail',
): Promise<Target & { readonly upstream: string }> {
  const topology = { dataPlanes: 1, workers: 1, isolation, keepAll: true };
  const { view } = await ReplicaSet.open(bench, join(bench.directory, `cluster-${isolation}`), topology);
  const bodies = [...new Set(LOADS.map(({ bodyBytes }) => bodyBytes))];
  const upstream = await deployUpstream(view, bench.directory, bodies);
  const [dataPlane] = view.dataPlanes;
  return { name, address: new URL(dataPlane?.url ?? '').host, pid: dataPlane?.pid, upstream };
}

async function measure(
  generator: LoadGenerator,
  { name, address, pid }: Target,
  load: Load,
  seconds: number,
): Promise<WarmRow> {
  const before = pid === undefined ? 0 : cpuUs(pid);
  const { requests, durationUs, p50Us, p99Us, failed } = await generator.run(address, load, seconds);
  const used = pid === undefined ? 0 : cpuUs(pid) - before;
  return {
    target: name,
    ...load,
    rps: Math.round((requests / durationUs) * 1e6),
    p50Us,
    p99Us,
    cpuUsPerReq: Math.round((used / Math.max(1, requests)) * 10) / 10,
    rssMiB: pid === undefined ? 0 : rssMiB(pid),
    failed,
  };
}
