/** A worker's admin listener: `/metrics`, `/healthz` and `/readyz`. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { Listen } from '../../config/common.ts';
import { expirySeries, type ProcessFacts } from '../../core/model/messages/process-info.ts';
import { BatonError } from '../../lib/errors.ts';
import { METRICS_CONTENT_TYPE, processSeries } from '../../lib/exposition.ts';
import { listenProblem } from '../../os/port-owner.ts';
import { workerMetrics } from '../../worker/metrics.ts';
import type { Worker } from '../../worker/worker.ts';

const MAX_CONNECTIONS = 256;
const IDLE_MS = 120_000;
const TEXT = 'text/plain; charset=utf-8';

type Answer = readonly [status: number, type: string, body: string];

/** It listens until the process exits. @throws BatonError `io` */
export async function listenAdmin(
  { host, port }: Listen,
  workers: readonly Worker[],
  facts: ProcessFacts,
): Promise<void> {
  const server = createServer(({ method, url = '' }, response) => {
    const isRead = method === 'GET' || method === 'HEAD';
    const [status, type, body] = answer(isRead ? url.split('?', 1)[0] : undefined, workers, facts);
    response.writeHead(status, { 'content-type': type }).end(body);
  });
  // Functions without jails can connect, and must not use up the worker's file descriptors.
  server.maxConnections = MAX_CONNECTIONS;
  await once(server.setTimeout(IDLE_MS).listen(port, host), 'listening').catch((cause: unknown) => {
    const problem = listenProblem(port, (cause as NodeJS.ErrnoException).code ?? '');
    throw new BatonError('io', `cannot listen on ${host}:${port}, which ${problem}`, {
      fields: { path: 'admin.port' },
      hint: 'set admin.port to a free port',
      cause,
    });
  });
}

function answer(path: string | undefined, workers: readonly Worker[], facts: ProcessFacts): Answer {
  if (path === '/healthz') return [200, TEXT, 'ok\n'];
  if (path === '/readyz') {
    const reason = workers.map((worker) => worker.obstacle).find((one) => one !== undefined);
    const ready = reason === undefined;
    return [ready ? 200 : 503, 'application/json', `${JSON.stringify({ ready, reason })}\n`];
  }
  if (path !== '/metrics')
    return [404, TEXT, 'the admin listener serves GET /metrics, /healthz and /readyz\n'];
  const text =
    workerMetrics(workers.flatMap((worker) => worker.figures() ?? [])) +
    expirySeries(facts) +
    processSeries(process);
  return [200, METRICS_CONTENT_TYPE, text];
}
