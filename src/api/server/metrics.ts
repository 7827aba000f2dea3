/** The response to a replica's `GET /metrics`. */
import { Counter, Gauge, Registry } from 'prom-client';
import { expirySeries, type ProcessFacts } from '../../core/model/process-info.ts';
import { isBatonError } from '../../lib/errors.ts';
import { clusterExpirySeries } from '../resources/certificate-views.ts';
import type { ApiService } from './service.ts';

export const METRICS_CONTENT_TYPE: string = Registry.PROMETHEUS_CONTENT_TYPE;

/** The replica's series and those of its process, in Prometheus' text format. */
export function renderMetrics(replica: Registry): Promise<string> {
  return Registry.merge([replica, processMetrics()]).metrics();
}

/** The replica's own series, and on the leader the earliest expiry in the cluster. Empty without TLS. */
export async function certificateSeries(
  facts: ProcessFacts | undefined,
  service: ApiService,
  isLeader: boolean,
): Promise<string> {
  const own = expirySeries(facts);
  if (own === '' || !isLeader) return own;
  try {
    const status = await service.call('getStatus', { brief: true, pageSize: 1 }, true);
    return own + clusterExpirySeries(status.earliestCertificate);
  } catch (error) {
    // It has lost its leadership meanwhile.
    if (isBatonError(error)) return own;
    throw error;
  }
}

/** Not prom-client's default metrics: their timer and garbage collection observer would run beside the control loop between scrapes. */
function processMetrics(): Registry {
  const registry = new Registry();
  const registers = [registry];
  const { user, system } = process.cpuUsage();
  const memory = new Gauge({ name: 'process_resident_memory_bytes', help: 'Resident memory', registers });
  const cpu = new Counter({ name: 'process_cpu_seconds_total', help: 'User and system CPU time', registers });
  memory.set(process.memoryUsage.rss());
  cpu.inc((user + system) / 1e6);
  return registry;
}
