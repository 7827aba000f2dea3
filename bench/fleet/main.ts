/**
 * `npm run bench -- fleet [--hosts 3,8,16 --functions 100,1000,5000 --json FILE --svg FILE]`: how costs grow
 * with a cluster of real hosts in namespaces, with TLS and jails. It needs root. One cluster grows through
 * `--functions` on the first number of hosts, and another through `--hosts` with the first number of
 * functions. A list with one number adds no cluster.
 *
 * Each size rests for `--rest 30` seconds, is measured at rest for `--seconds 15`, and runs each command
 * `--rounds 5` times. The last size gets `--at-once 20` deployments. The most hosts are watched for `--watch
 * 300` idle seconds; each then runs `--loops 4` busy loops for `--burst 60` seconds. `--watch 0 --burst 0`
 * skips that.
 *
 * The connections between hosts grow with the square of their number.
 *
 * Exit code 1: a command failed.
 *
 * Not measured: callers' traffic, certificates for the domains, and real links and disks. All hosts share
 * this machine's cores.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { replaceFile } from '../../cluster/result-file.ts';
import { obstacleToHosts } from '../../cluster/testbed/hosts/host-testbed.ts';
import { MAX_HOSTS } from '../../cluster/testbed/hosts/machine.ts';
import { BatonError } from '../../src/lib/errors.ts';
import { describeMachine } from '../lib/machine.ts';
import { count, flagsOf, resultFiles, runBench, whole, writeJson, type Bench } from '../lib/program.ts';
import { REPLICA_HOSTS } from './fleet.ts';
import { fleetSvg, seriesText } from './report.ts';
import { missesOf, type Series, type SeriesResult } from './result.ts';

function sizesOf(flag: string, text: string): number[] {
  return [...new Set(text.split(',').map((one) => count(flag, one)))].sort((a, b) => a - b);
}

/** In a process with a new network namespace, which becomes the hosts' switch. */
async function measureApart(bench: Bench, series: Series): Promise<SeriesResult> {
  const file = join(bench.directory, `${series.grows}.json`);
  const program = fileURLToPath(new URL('series.js', import.meta.url));
  const child = spawn('unshare', ['--net', process.execPath, program, JSON.stringify(series), file], {
    stdio: 'inherit',
  });
  const closed = once(child, 'close');
  bench.atEnd(async () => {
    child.kill();
    await closed;
  });
  await closed;
  if (child.exitCode !== 0)
    throw new BatonError('unavailable', `the series of ${series.grows} has no result`);
  return JSON.parse(readFileSync(file, 'utf8')) as SeriesResult;
}

function seriesOf(
  hosts: readonly number[],
  functions: readonly number[],
  common: Omit<Series, 'grows' | 'sizes'>,
): Series[] {
  if (hosts.some((one) => one < REPLICA_HOSTS || one > MAX_HOSTS))
    throw new BatonError('invalid-argument', '--hosts: out of range', {
      hint: `use ${REPLICA_HOSTS} to ${MAX_HOSTS}`,
    });
  const least = { hosts: Math.min(...hosts), functions: Math.min(...functions) };
  const ofHosts: Series = {
    ...common,
    grows: 'hosts',
    sizes: hosts.map((one) => ({ ...least, hosts: one })),
  };
  const ofFunctions: Series = {
    ...common,
    grows: 'functions',
    sizes: functions.map((one) => ({ ...least, functions: one })),
  };
  if (functions.length === 1) return [ofHosts];
  return hosts.length === 1 ? [ofFunctions] : [{ ...ofFunctions, settling: undefined }, ofHosts];
}

await runBench('bench fleet', async (bench) => {
  const flags = flagsOf({
    hosts: { type: 'string', default: '3,8,16' },
    functions: { type: 'string', default: '100,1000,5000' },
    rest: { type: 'string', default: '30' },
    seconds: { type: 'string', default: '15' },
    rounds: { type: 'string', default: '5' },
    'at-once': { type: 'string', default: '20' },
    watch: { type: 'string', default: '300' },
    burst: { type: 'string', default: '60' },
    loops: { type: 'string', default: '4' },
    json: { type: 'string' },
    svg: { type: 'string' },
  });
  const settling = {
    watchMs: whole('watch', flags.watch) * 1_000,
    burstMs: whole('burst', flags.burst) * 1_000,
    loops: count('loops', flags.loops),
  };
  const all = seriesOf(sizesOf('hosts', flags.hosts), sizesOf('functions', flags.functions), {
    restMs: whole('rest', flags.rest) * 1_000,
    idleMs: count('seconds', flags.seconds) * 1_000,
    rounds: count('rounds', flags.rounds),
    atOnce: whole('at-once', flags['at-once']),
    settling: settling.watchMs + settling.burstMs === 0 ? undefined : settling,
  });
  const { json, svg } = resultFiles(flags);
  const obstacle = obstacleToHosts();
  if (obstacle !== undefined)
    throw new BatonError('unsupported', `cannot run hosts in namespaces: ${obstacle}`);
  const results: SeriesResult[] = [];
  for (const series of all) {
    const result = await measureApart(bench, series);
    process.stdout.write(seriesText(result));
    results.push(result);
  }
  const rows = results.flatMap((result) => result.rows);
  const ok = results.every(({ atOnce }) => atOnce.errors.length === 0);
  writeJson(json, {
    ok,
    rows,
    atOnce: results.map(({ atOnce }) => atOnce),
    settling: results.at(-1)?.settling,
    misses: results.flatMap(missesOf),
    machine: describeMachine(bench.directory),
  });
  if (svg !== undefined) replaceFile(svg, fleetSvg(rows));
  return ok;
});
