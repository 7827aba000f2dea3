/** The cost of an idle fleet for its leader. */
import { systemClock } from '../../src/os/clock.ts';
import { sleep } from '../../src/lib/waiting.ts';
import { round } from '../lib/figures.ts';
import { cpuUs, rssMiB } from '../lib/machine.ts';
import type { Fleet } from './fleet.ts';
import { total } from '../../src/hosting/local/metrics.ts';

export interface SteadyFigures {
  /** Of one core, utime and stime of the leader's process. */
  readonly leaderCpuPct: number;
  readonly leaderRssMiB: number;
  readonly heartbeatsPerSecond: number;
}

const SETTLE_MS = 5_000;

export async function measureSteady(fleet: Fleet, seconds: number): Promise<SteadyFigures> {
  await sleep(systemClock, SETTLE_MS);
  const leader = await fleet.cluster.untilLeader();
  const pid = fleet.cluster.runningPid(leader.id);
  const reports = async (): Promise<number> =>
    total(await fleet.leaderMetrics(), 'baton_received_messages_total{kind="heartbeat"}');
  const [reportsBefore, cpuBefore, beganMs] = [await reports(), cpuUs(pid), performance.now()];
  await sleep(systemClock, seconds * 1_000);
  const tookMs = performance.now() - beganMs;
  const cpu = cpuUs(pid) - cpuBefore;
  return {
    leaderCpuPct: round((100 * cpu) / 1_000 / tookMs),
    leaderRssMiB: Math.round(rssMiB(pid)),
    heartbeatsPerSecond: Math.round(((await reports()) - reportsBefore) / (tookMs / 1_000)),
  };
}
