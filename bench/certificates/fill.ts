/** Leaves the files of two data planes: one has stopped after the first certificate, the other after all. */
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { down, start, stop, up } from '../../src/hosting/local/local-cluster.ts';
import { topologyDefaults } from '../../src/hosting/local/topology.ts';
import { systemClock } from '../../src/os/clock.ts';
import { ApiClient } from '../../src/api/client/client.ts';
import { loadLocalCluster } from '../../src/config/cluster.ts';
import { BatonError, isBatonError } from '../../src/lib/errors.ts';
import { limits } from '../../src/lib/limits.ts';
import { until } from '../../src/lib/waiting.ts';
import { siteCertificates } from '../../cluster/testbed/site-certificates.ts';
import { concurrently } from '../../cluster/testbed/concurrently.ts';
import type { Bench } from '../lib/program.ts';

export interface Subject {
  readonly certificates: number;
  readonly config: string;
  readonly port: number;
  readonly ca: string;
}

const IN_FLIGHT = 32;

export async function fillDataPlanes(bench: Bench, count: number): Promise<Subject[]> {
  const directory = join(bench.directory, 'cluster');
  bench.atEnd(async () => {
    await down(directory);
  });
  const view = await up(directory, { ...topologyDefaults, replicas: 1, workers: 0 }, () => undefined);
  const client = new ApiClient({
    servers: view.replicas.map(({ grpc }) => grpc),
    token: loadLocalCluster(directory).tokens.api,
    identity: undefined,
    timeoutMs: 60_000,
  });
  bench.atEnd(() => Promise.resolve(client.close()));
  const { ca, key, chainOf } = await siteCertificates();
  const upload = async (index: number): Promise<readonly string[]> => {
    if (index % 1_000 === 0) bench.say(`uploading certificate ${index} of ${count}`);
    return (await client.mutate('setCertificate', { cert: chainOf(index), key })).laggards;
  };
  await upload(0);
  await stop(directory, ['dp1', 'dp2']);
  await concurrently(
    Array.from({ length: Math.max(0, count - 2) }, (_, i) => i + 1),
    IN_FLIGHT,
    upload,
  );
  await start(directory, ['dp2'], () => undefined);
  const beganMs = performance.now();
  const isLive = async (): Promise<boolean> =>
    (await client.call('listDataPlanes', {})).rows.some(({ live }) => live);
  await until(systemClock, isLive, { everyMs: 50, timeoutMs: 30_000 });
  // An upload returns when the data plane has all certificates, or after a few seconds.
  if ((await upload(count - 1)).length > 0) bench.say('the data plane is still pulling');
  const file = join(directory, 'dp2/state/certificates');
  await until(systemClock, () => statSync(file).size > count * key.length, {
    everyMs: 100,
    timeoutMs: 120_000,
  });
  bench.say(`a data plane has pulled all certificates in ${Math.round(performance.now() - beganMs)} ms`);
  if (
    count === limits.certificates &&
    !isBatonError(await upload(count).catch((error: unknown) => error), 'no-capacity')
  )
    throw new BatonError('internal', 'a certificate over the limit was not refused');
  await down(directory);
  return view.dataPlanes.map(({ dir, httpsUrl = '' }, i) => ({
    certificates: i === 0 ? 1 : count,
    config: join(dir, 'config.json'),
    port: Number(new URL(httpsUrl).port),
    ca,
  }));
}
