/**
 * HTTPS requests to one port of a host with one data plane, and of a host with three. Each data plane gets a
 * third of a core, so that a small machine shows how they scale. It needs root, for the cgroups.
 */
import { randomInt } from 'node:crypto';
import { join } from 'node:path';
import { rootClient } from '../../src/hosting/host/setup/founding.ts';
import { DATA_PLANES } from '../../src/hosting/host/paths.ts';
import { memberRecord } from '../../src/hosting/host/record.ts';
import { limitCpu } from '../../cluster/testbed/hosts/cgroup.ts';
import { TestHost } from '../../cluster/testbed/hosts/test-host.ts';
import { median, round } from '../lib/figures.ts';
import { cpuUs } from '../lib/machine.ts';
import type { Bench } from '../lib/program.ts';
import { table } from '../lib/table.ts';
import type { AccessOptions } from './access.ts';
import { LoadGenerator } from './load.ts';
import { SMALL_BYTES } from './result.ts';
import { FUNCTION, packageUpstream } from './upstream.ts';

const LOAD = { connections: 96, bodyBytes: SMALL_BYTES, scheme: 'https' } as const;
const CORES = 1 / 3;

interface Site {
  readonly address: string;
  readonly pids: readonly number[];
  readonly turns: DataPlanesRow[];
}

interface DataPlanesRow {
  readonly dataPlanes: number;
  readonly rps: number;
  readonly cpuUsPerReq: number;
  /** Of the data plane that had the least work. */
  readonly leastCores: number;
  readonly failed: number;
}

export interface DataPlanesResult {
  readonly rows: readonly DataPlanesRow[];
  /** The median of the rounds. */
  readonly rateRatioOfThree: number;
  readonly ok: boolean;
}

export async function measureDataPlanes(
  bench: Bench,
  { rounds, seconds, warmUp }: AccessOptions,
): Promise<DataPlanesResult> {
  const [one, three] = [await startHost(bench, 1), await startHost(bench, 3)];
  const sites = [one, three];
  const generator = new LoadGenerator(bench.directory, FUNCTION);
  bench.say(`warming up for ${warmUp} s each`);
  // In short runs, so that Node also compiles the opening and closing of connections.
  for (let spent = 0; spent < warmUp; spent++)
    for (const { address } of sites) await generator.run(address, LOAD, 1);
  for (const pid of sites.flatMap(({ pids }) => pids)) bench.atEnd(limitCpu(pid, CORES));
  for (let at = 1; at <= rounds; at++) {
    for (const site of at % 2 === 0 ? sites.toReversed() : sites)
      site.turns.push(await turn(generator, site, seconds));
    bench.say(
      `data planes: round ${at} of ${rounds}: ${sites.map(({ turns }) => turns.at(-1)?.rps).join(' and ')} req/s`,
    );
  }
  const rateRatioOfThree = round(median(one.turns.map(({ rps }, i) => (three.turns[i]?.rps ?? 0) / rps)));
  const rows = sites.map(medianRow);
  return {
    rows,
    rateRatioOfThree,
    ok: rows.every(({ failed }) => failed === 0),
  };
}

async function startHost(bench: Bench, dataPlanes: number): Promise<Site> {
  const address = `127.${randomInt(1, 255)}.${randomInt(256)}.${dataPlanes}`;
  const host = new TestHost(join(bench.directory, `host-${dataPlanes}`), address, {});
  bench.atEnd(async () => {
    await host.stop();
  });
  const { url } = await host.init('--data-planes', `${dataPlanes}`);
  const { artifact, digest, runtime, command } = await packageUpstream(host.dir, [SMALL_BYTES]);
  const client = rootClient(host.paths, memberRecord(host.paths));
  try {
    await client.upload(artifact, digest);
    const document = { name: FUNCTION, runtime, artifact: digest, command, min: 1, max: 1 };
    await client.putFunction(document, { ifGeneration: undefined, trial: true });
  } finally {
    client.close();
  }
  const pids = host.pids();
  return { address: new URL(url).host, pids: DATA_PLANES.flatMap((name) => pids[name] ?? []), turns: [] };
}

async function turn(
  generator: LoadGenerator,
  { address, pids }: Site,
  seconds: number,
): Promise<DataPlanesRow> {
  const before = pids.map((pid) => cpuUs(pid));
  const { requests, durationUs, failed } = await generator.run(address, LOAD, seconds);
  const used = pids.map((pid, i) => cpuUs(pid) - (before[i] ?? 0));
  return {
    dataPlanes: pids.length,
    rps: Math.round((requests / durationUs) * 1e6),
    cpuUsPerReq: Math.round(used.reduce((sum, us) => sum + us, 0) / Math.max(1, requests)),
    leastCores: round(Math.min(...used) / durationUs),
    failed,
  };
}

function medianRow({ pids, turns }: Site): DataPlanesRow {
  const of = (figure: keyof DataPlanesRow): number => median(turns.map((row) => row[figure]));
  return {
    dataPlanes: pids.length,
    rps: of('rps'),
    cpuUsPerReq: of('cpuUsPerReq'),
    leastCores: of('leastCores'),
    failed: turns.reduce((sum, { failed }) => sum + failed, 0),
  };
}

export function dataPlanesTable({ rows, rateRatioOfThree }: DataPlanesResult): string {
  const figures = table([
    ['data planes with ⅓ core', 'req/s', 'CPU, µs/req', 'cores of the idlest', 'failed'],
    ...rows.map(({ dataPlanes, rps, cpuUsPerReq, leastCores, failed }) =>
      [dataPlanes, rps, cpuUsPerReq, leastCores, failed].map((value) => value.toLocaleString('en')),
    ),
  ]);
  return `${figures}  three serve ${rateRatioOfThree} × the rate of one\n`;
}
