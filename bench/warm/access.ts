/**
 * The CPU per request that routes and access rules add to a data plane, and that they add for a function
 * without any.
 */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { exportJWK, generateKeyPair, SignJWT } from 'jose';
import type { ClusterView } from '../../src/hosting/local/local-cluster.ts';
import { limits } from '../../src/lib/limits.ts';
import { BenchCluster } from '../lib/cluster.ts';
import { median } from '../lib/figures.ts';
import type { Bench } from '../lib/program.ts';
import { table } from '../lib/table.ts';
import { LoadGenerator } from './load.ts';
import { measure } from './measure.ts';
import type { Target } from './proxies.ts';
import { medianRows, SMALL_BYTES, type WarmRow } from './result.ts';
import { deployUpstream, FUNCTION, withClient } from './upstream.ts';

const LOAD = { connections: 32, bodyBytes: SMALL_BYTES };
const ROUTES_PER_FUNCTION = 100;
const DEPLOYMENTS_AT_ONCE = 20;

export interface AccessOptions {
  /** A built checkout to compare with. Undefined: the baseline is this build's public function. */
  readonly before: string | undefined;
  readonly routes: number;
  readonly rounds: number;
  readonly seconds: number;
  readonly warmUp: number;
}

export interface AccessRow extends WarmRow {
  /** The median, over the rounds, of its CPU per request divided by the baseline's. */
  readonly cpuRatio: number;
}

export interface Case extends Target {
  readonly generator: LoadGenerator;
}

export async function measureAccess(bench: Bench, options: AccessOptions): Promise<AccessRow[]> {
  const { before } = options;
  const cases = [
    ...(before === undefined
      ? []
      : [await publicCase(bench, 'public, before', await upBefore(bench, before, 'before'))]),
    await publicCase(bench, 'public', await up(bench, 'public')),
    ...(await restrictedCases(bench, options.routes)),
  ];
  return compareCases(bench, 'access', cases, options);
}

/** The first case is the baseline. */
export async function compareCases(
  bench: Bench,
  part: string,
  cases: readonly Case[],
  options: AccessOptions,
): Promise<AccessRow[]> {
  const { rounds: times, seconds, warmUp } = options;
  bench.say(`warming up for ${warmUp} s each`);
  // In short turns: after a rest, Node discards optimized code.
  for (let spent = 0; spent < warmUp; spent++)
    for (const { generator, address } of cases) await generator.run(address, LOAD, 1);
  const rounds: WarmRow[][] = [];
  while (rounds.length < times) {
    bench.say(`${part}: round ${rounds.length + 1} of ${times}`);
    const rows = new Map<Case, WarmRow>();
    // The order alternates, so that a drift of the machine favours none.
    for (const one of rounds.length % 2 === 0 ? cases : cases.toReversed())
      rows.set(one, await measure(one.generator, one, LOAD, seconds));
    rounds.push(cases.flatMap((one) => rows.get(one) ?? []));
  }
  return medianRows(rounds).map((row, i) => {
    const ratios = rounds.map((round) => (round[i]?.cpuUsPerReq ?? 0) / (round[0]?.cpuUsPerReq ?? 0));
    const cpuRatio = Math.round(median(ratios) * 1_000) / 1_000;
    return { ...row, cpuRatio };
  });
}

export function accessTable(title: string, rows: readonly AccessRow[]): string {
  return table([
    [title, 'req/s', 'CPU, µs/req', 'ratio', 'failed'],
    ...rows.map(({ target, rps, cpuUsPerReq, cpuRatio, failed }) => [
      target,
      rps.toLocaleString('en'),
      `${cpuUsPerReq}`,
      `${cpuRatio}`,
      `${failed}`,
    ]),
  ]);
}

export async function up(bench: Bench, name: string): Promise<ClusterView> {
  const topology = { replicas: 1, dataPlanes: 1, workers: 1, isolation: 'none' } as const;
  return (await BenchCluster.open(bench, `cluster-${name}`, topology)).view;
}

export async function upBefore(bench: Bench, checkout: string, name: string): Promise<ClusterView> {
  const program = join(checkout, 'dist/src/bin/baton.js');
  const baton = (...args: string[]): Promise<{ stdout: string }> =>
    promisify(execFile)(process.execPath, [
      program,
      ...args,
      '--dir',
      join(bench.directory, `cluster-${name}`),
    ]);
  bench.atEnd(async () => {
    await baton('down').catch(() => undefined);
  });
  const topology = ['--replicas', '1', '--data-planes', '1', '--workers', '1', '--isolation', 'none'];
  return JSON.parse((await baton('up', '--detach', '--json', ...topology)).stdout) as ClusterView;
}

function targetOf(name: string, { dataPlanes: [dataPlane] }: ClusterView): Target {
  return { name, address: new URL(dataPlane?.url ?? '').host, pid: dataPlane?.pid };
}

export async function publicCase(bench: Bench, name: string, cluster: ClusterView): Promise<Case> {
  await deployUpstream(cluster, bench.directory, [SMALL_BYTES]);
  return {
    ...targetOf(name, cluster),
    generator: new LoadGenerator(bench.directory, FUNCTION),
  };
}

async function restrictedCases(bench: Bench, routes: number): Promise<Case[]> {
  const { directory } = bench;
  const cluster = await up(bench, 'restricted');
  const { jwt, token } = await startIssuer(bench);
  const rateLimit = '1000000000/s per key';
  await deployUpstream(cluster, directory, [SMALL_BYTES], { name: 'jwt', access: 'jwt', jwt });
  await deployUpstream(cluster, directory, [SMALL_BYTES], {
    name: 'key',
    access: 'key',
    rateLimit,
    routes: ['shop.example.com'],
  });
  await deployUpstream(cluster, directory, [SMALL_BYTES]);
  bench.say(`creating ${routes} routes`);
  await addRoutes(cluster, routes - 1);
  const { key } = await withClient(cluster, (client) => client.createKey('key', 'bench'));
  return [
    // Separates the cost of the larger process from that of the rules.
    {
      ...targetOf('public, beside the next two', cluster),
      generator: new LoadGenerator(directory, FUNCTION),
    },
    {
      ...targetOf(`a route among ${routes.toLocaleString('en')}, key, rate limit`, cluster),
      generator: new LoadGenerator(directory, 'shop.example.com', key),
    },
    {
      ...targetOf('a repeated JWT', cluster),
      generator: new LoadGenerator(directory, 'jwt', token),
    },
  ];
}

/** On functions without a sandbox. */
function addRoutes(cluster: ClusterView, count: number): Promise<void> {
  const hosts = Array.from(
    { length: Math.min(count, limits.hostRoutes - 1) },
    (_, i) => `h${i}.example.com/api`,
  );
  return withClient(cluster, async (client) => {
    const { runtime, artifact, command } = (await client.call('getFunction', { name: 'key' })).spec ?? {};
    const deployRest = async (): Promise<void> => {
      while (hosts.length > 0) {
        const document = { name: `routed-${hosts.length}`, runtime, artifact, command };
        const routes = hosts.splice(-ROUTES_PER_FUNCTION);
        await client.putFunction({ ...document, routes }, { ifGeneration: undefined, trial: false });
      }
    };
    await Promise.all(Array.from({ length: DEPLOYMENTS_AT_ONCE }, deployRest));
  });
}

async function startIssuer(bench: Bench): Promise<{ readonly jwt: object; readonly token: string }> {
  const { privateKey, publicKey } = await generateKeyPair('RS256');
  const keySet = JSON.stringify({ keys: [await exportJWK(publicKey)] });
  const server = createServer((_request, response) => response.end(keySet));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  bench.atEnd(() => Promise.resolve(server.close().closeAllConnections()));
  const issuer = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const token = await new SignJWT({
    iss: issuer,
    aud: 'bench',
    sub: 'ann',
    scope: 'orders:read orders:write',
  })
    .setProtectedHeader({ alg: 'RS256' })
    .setExpirationTime('1d')
    .sign(privateKey);
  return { jwt: { issuer, audience: 'bench', jwksUrl: issuer }, token };
}
