import { cpuUs, rssMiB } from '../lib/machine.ts';
import type { Load, LoadGenerator } from './load.ts';
import type { Target } from './proxies.ts';
import type { WarmRow } from './result.ts';

export async function measure(
  generator: LoadGenerator,
  { name, address, pid }: Target,
  load: Load,
  seconds: number,
): Promise<WarmRow> {
  const before = pid === undefined ? 0 : cpuUs(pid);
  const { requests, durationUs, p50Us, p99Us, failed } = await generator.run(address, load, seconds);
  const used = pid === undefined ? 0 : cpuUs(pid) - before;
  return {
    target: name,
    ...load,
    rps: Math.round((requests / durationUs) * 1e6),
    p50Us,
    p99Us,
    cpuUsPerReq: Math.round((used / Math.max(1, requests)) * 10) / 10,
    rssMiB: pid === undefined ? 0 : rssMiB(pid),
    failed,
  };
}
