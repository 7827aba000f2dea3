/**
 * A real OpenTelemetry collector, with the receiver `otlp` and the exporter `file`, must receive every line
 * with its call id and trace id.
 */
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { freePort } from '../../src/adapters/system/free-port.ts';
import { BenchCluster } from '../lib/cluster.ts';
import type { Bench } from '../lib/program.ts';
import type { Row } from './row.ts';
import { uploadSource } from './source.ts';

const HOST = '127.0.0.1';
const REQUESTS = 100;
const WAIT_MS = 20_000;
const RECEIVERS = { 'http/protobuf': 'http', grpc: 'grpc' } as const;

interface Exported {
  readonly body: { readonly stringValue: string };
  readonly traceId?: string;
  readonly attributes: readonly { readonly key: string; readonly value: { readonly stringValue: string } }[];
}

export async function measureExport(bench: Bench, program: string): Promise<Row[]> {
  const rows: Row[] = [];
  for (const [protocol, receiver] of Object.entries(RECEIVERS)) {
    const path = join(bench.directory, `${receiver}.json`);
    const endpoint = await startCollector(bench, program, receiver, path);
    const keys = { worker: { logs: { export: { endpoint, protocol } } } };
    const cluster = await BenchCluster.open(bench, receiver, {
      replicas: 1,
      dataPlanes: 1,
      workers: 1,
      keys,
    });
    const source = `export default (request, env, ctx) => console.log('served ' + ctx.callId);`;
    await (
      await uploadSource(cluster.api, bench.directory, 'shop', source)
    )({});
    const ids = Array.from({ length: REQUESTS }, () => randomBytes(16).toString('hex'));
    for (const id of ids) {
      const headers = { 'x-call-id': `call-${id}`, traceparent: `00-${id}-${'1'.repeat(16)}-01` };
      await (await fetch(`${cluster.dataPlanes[0]?.url}/function/shop`, { headers })).text();
    }
    await cluster.until('the exported lines', WAIT_MS, () => received(path).length >= REQUESTS);
    const lines = new Set(received(path).map(summaryOf));
    const wrong = ids.filter((id) => !lines.has(`served call-${id} shop 1 call-${id} ${id}`));
    rows.push({
      name: `of ${REQUESTS} lines by ${protocol}`,
      value: wrong.length,
      unit: 'missing or wrong',
      most: 0,
    });
    await cluster.close();
  }
  return rows;
}

async function startCollector(
  bench: Bench,
  program: string,
  receiver: string,
  path: string,
): Promise<string> {
  const endpoint = `${HOST}:${await freePort(HOST)}`;
  const config = {
    receivers: { otlp: { protocols: { [receiver]: { endpoint } } } },
    exporters: { file: { path } },
    service: { pipelines: { logs: { receivers: ['otlp'], exporters: ['file'] } } },
  };
  writeFileSync(`${path}.yaml`, JSON.stringify(config));
  const collector = spawn(program, ['--config', `${path}.yaml`], { stdio: ['ignore', 'ignore', 'inherit'] });
  bench.atEnd(() => Promise.resolve(void collector.kill()));
  await once(collector, 'spawn');
  return `http://${endpoint}`;
}

/** The last line of the file may be incomplete. */
function received(path: string): Exported[] {
  const batches = existsSync(path) ? readFileSync(path, 'utf8').split('\n').slice(0, -1) : [];
  type Batch = { resourceLogs: { scopeLogs: { logRecords: Exported[] }[] }[] };
  return batches
    .flatMap((line) => (JSON.parse(line) as Batch).resourceLogs)
    .flatMap(({ scopeLogs }) => scopeLogs)
    .flatMap(({ logRecords }) => logRecords);
}

function summaryOf({ body, attributes, traceId }: Exported): string {
  const valueOf = (name: string): string | undefined =>
    attributes.find(({ key }) => key === name)?.value.stringValue;
  return [body.stringValue, ...['faas.name', 'faas.version', 'baton.call_id'].map(valueOf), traceId].join(
    ' ',
  );
}
