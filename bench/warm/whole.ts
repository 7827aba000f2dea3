/**
 * A whole request to a handler in a jail, with the CPU of each process, beside nginx in front of Hono's Node
 * server.
 */
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { freePorts } from '../../src/hosting/ports.ts';
import { examineHost, notIsolated } from '../../src/sandbox/jail/checks/host.ts';
import { descendantsOf } from '../burst/cpu-split.ts';
import { BenchCluster, JAILS, type ClusterPlan } from '../lib/cluster.ts';
import { median, round } from '../lib/figures.ts';
import { cpuUs } from '../lib/machine.ts';
import type { Bench } from '../lib/program.ts';
import { table } from '../lib/table.ts';
import { javascriptIn } from '../start/subjects.ts';
import type { AccessOptions } from './access.ts';
import { LoadGenerator } from './load.ts';
import { startNginx, startServer } from './proxies.ts';
import { SMALL_BYTES } from './result.ts';
import { FUNCTION } from './upstream.ts';

const LOAD = { connections: 32, bodyBytes: SMALL_BYTES };
const PROCESSES = ['proxy', 'worker', 'handler'] as const;
const NAMES = { tls: 'baton, TLS', before: 'before, TLS' } as const;

type Process = (typeof PROCESSES)[number];

interface Path {
  readonly target: string;
  readonly address: string;
  readonly pids: Readonly<Record<Process, readonly number[]>>;
}

interface WholeRow {
  readonly target: string;
  readonly rps: number;
  readonly p50Us: number;
  readonly p99Us: number;
  readonly cpuUsPerReq: Readonly<Record<Process, number>>;
  readonly failed: number;
}

export interface WholeResult {
  readonly rows: readonly WholeRow[];
  /** Requests a second with TLS, divided by those of `--before`: the median of the rounds. */
  readonly rateRatioToBefore: number | undefined;
  readonly ok: boolean;
}

export async function measureWhole(bench: Bench, options: AccessOptions): Promise<WholeResult> {
  const { before, seconds, warmUp } = options;
  const host = await examineHost({ runtime: 'crun' });
  if (!host.canIsolate) throw notIsolated(host);
  const paths = [
    await nginxAndHono(bench),
    await baton(bench, 'baton', {}),
    await baton(bench, NAMES.tls, { tls: true }),
  ];
  if (before !== undefined)
    paths.push(
      await baton(bench, NAMES.before, { tls: true, program: join(before, 'dist/src/bin/baton.js') }),
    );
  const generator = new LoadGenerator(bench.directory, FUNCTION);
  bench.say(`warming up for ${warmUp} s each`);
  // In short turns: after a rest, Node discards optimized code.
  for (let spent = 0; spent < warmUp; spent++)
    for (const { address } of paths) await generator.run(address, LOAD, 1);
  const turns: WholeRow[] = [];
  for (let at = 1; at <= options.rounds; at++) {
    bench.say(`whole: round ${at} of ${options.rounds}`);
    for (const path of at % 2 === 0 ? paths.toReversed() : paths)
      turns.push(await turn(generator, path, seconds));
  }
  const turnsOf = (name: string): WholeRow[] => turns.filter(({ target }) => target === name);
  const ratios = turnsOf(NAMES.before).map(({ rps }, i) => (turnsOf(NAMES.tls)[i]?.rps ?? 0) / rps);
  const rateRatioToBefore = before === undefined ? undefined : round(median(ratios));
  const rows = paths.map(({ target }) => medianRow(target, turnsOf(target)));
  const ok = rows.every(({ failed }) => failed === 0);
  return { rows, rateRatioToBefore, ok };
}

function byProcess(figure: (process: Process) => number): Record<Process, number> {
  return { proxy: figure('proxy'), worker: figure('worker'), handler: figure('handler') };
}

async function turn(
  generator: LoadGenerator,
  { target, address, pids }: Path,
  seconds: number,
): Promise<WholeRow> {
  const used = (process: Process): number => pids[process].reduce((sum, pid) => sum + cpuUs(pid), 0);
  const before = byProcess(used);
  const { requests, durationUs, ...figures } = await generator.run(address, LOAD, seconds);
  const cpuUsPerReq = byProcess((process) => (used(process) - before[process]) / Math.max(1, requests));
  return { target, rps: (requests / durationUs) * 1e6, cpuUsPerReq, ...figures };
}

function medianRow(target: string, turns: readonly WholeRow[]): WholeRow {
  const of = (figure: (row: WholeRow) => number): number => Math.round(median(turns.map(figure)));
  return {
    target,
    rps: of(({ rps }) => rps),
    p50Us: of(({ p50Us }) => p50Us),
    p99Us: of(({ p99Us }) => p99Us),
    cpuUsPerReq: byProcess((process) => of(({ cpuUsPerReq }) => cpuUsPerReq[process])),
    failed: turns.reduce((sum, { failed }) => sum + failed, 0),
  };
}

async function nginxAndHono(bench: Bench): Promise<Path> {
  const [port = 0] = await freePorts('127.0.0.1', 1);
  const server = fileURLToPath(new URL('hono-text.js', import.meta.url));
  const hono = await startServer(bench, process.execPath, [server, `${port}`], port);
  const { address, pid } = await startNginx(bench, 'nginx-before-hono', `127.0.0.1:${port}`);
  return { target: 'nginx and Hono', address, pids: { proxy: [pid], worker: [], handler: [hono] } };
}

async function baton(bench: Bench, target: string, plan: ClusterPlan): Promise<Path> {
  const name = `whole-${target.replace(/\W+/g, '-')}`;
  const cluster = await BenchCluster.open(bench, name, { ...JAILS, replicas: 1, ...plan });
  const { packaged } = await javascriptIn(bench.directory);
  await cluster.upload(packaged);
  await cluster.register([{ ...packaged.keys, name: FUNCTION, min: 1, max: 1 }], { trial: true });
  const { rows } = await cluster.api.call('listSandboxes', {});
  const pidsOf = (kind: 'data-plane' | 'worker'): number[] =>
    cluster.ids(kind).map((id) => cluster.runningPid(id));
  // A jail's first process starts the runtime.
  const handler = rows.flatMap(({ pid }) => [pid, ...descendantsOf(pid)]);
  const address = new URL(cluster.dataPlanes[0]?.url ?? '').host;
  return { target, address, pids: { proxy: pidsOf('data-plane'), worker: pidsOf('worker'), handler } };
}

export function wholeTable({ rows, rateRatioToBefore }: WholeResult): string {
  const figures = table([
    ['a whole request', 'req/s', 'p50, µs', 'p99, µs', ...PROCESSES.map((name) => `${name}, µs`), 'failed'],
    ...rows.map(({ target, rps, p50Us, p99Us, cpuUsPerReq, failed }) => [
      target,
      ...[rps, p50Us, p99Us, ...PROCESSES.map((name) => cpuUsPerReq[name]), failed].map((value) =>
        value.toLocaleString('en'),
      ),
    ]),
  ]);
  if (rateRatioToBefore === undefined) return figures;
  return `${figures}  with TLS, ${rateRatioToBefore} × the rate of before\n`;
}
