/** The CPU per request that records, metrics and tracing add to a data plane. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { BatonError } from '../../src/lib/errors.ts';
import type { Bench } from '../lib/program.ts';
import { compareCases, publicCase, up, upBefore, type AccessOptions, type AccessRow } from './access.ts';

export async function measureTracing(bench: Bench, options: AccessOptions): Promise<AccessRow[]> {
  const { before } = options;
  let batches = 0;
  const collector = createServer((request, response) => {
    batches++;
    request.resume().once('end', () => response.end());
  });
  await once(collector.listen(0, '127.0.0.1'), 'listening');
  bench.atEnd(() => Promise.resolve(collector.close().closeAllConnections()));
  const cases =
    before === undefined
      ? []
      : [await publicCase(bench, 'before', await upBefore(bench, before, 'untraced'))];
  cases.push(await publicCase(bench, 'default settings', await up(bench, 'default')));
  const variables = {
    OTEL_EXPORTER_OTLP_ENDPOINT: `http://127.0.0.1:${(collector.address() as AddressInfo).port}`,
    OTEL_TRACES_SAMPLER: 'parentbased_traceidratio',
    OTEL_TRACES_SAMPLER_ARG: '0.01',
  };
  Object.assign(process.env, variables);
  const traced = await up(bench, 'traced');
  for (const name of Object.keys(variables)) Reflect.deleteProperty(process.env, name);
  cases.push(await publicCase(bench, '1 % traced', traced));
  const rows = await compareCases(bench, 'tracing', cases, options);
  if (batches === 0) throw new BatonError('unavailable', 'the collector received no spans');
  return rows;
}
