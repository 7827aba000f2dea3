/** The response to a replica's `GET /metrics`. */
import { Counter, Gauge, Registry } from 'prom-client';

export const METRICS_CONTENT_TYPE: string = Registry.PROMETHEUS_CONTENT_TYPE;

/** The replica's series and those of its process, in Prometheus' text format. */
export function renderMetrics(replica: Registry): Promise<string> {
  return Registry.merge([replica, processMetrics()]).metrics();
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
