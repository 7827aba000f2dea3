/** Reads the CPU, memory, traffic and connections of hosts from /proc (proc_pid_net(5)). */
import type { HostMachine } from '../../cluster/testbed/hosts/machine.ts';
import { systemClock } from '../../src/os/clock.ts';
import { assert } from '../../src/lib/assert.ts';
import { sleep } from '../../src/lib/waiting.ts';
import { textOf } from '../../src/os/kernel-files.ts';
import { proportionalMiB } from '../burst/clones/memory.ts';
import { descendantsOf, sum } from '../burst/cpu-split.ts';
import { round } from '../lib/figures.ts';
import { cpuUs } from '../lib/machine.ts';
import type { Idle } from './result.ts';

const ESTABLISHED = '01';

const rowsOf = (path: string): string[][] =>
  textOf(path)
    .split('\n')
    .map((line) => line.trim().split(/\s+/));

function pidOf({ installation: { pid } }: HostMachine): number {
  assert(pid !== undefined, 'the host runs');
  return pid;
}

function bytesOf(pid: number, device: string): { readonly received: number; readonly sent: number } {
  const row = rowsOf(`/proc/${pid}/net/dev`).find(([name]) => name === `${device}:`);
  assert(row !== undefined, 'the namespace has the device');
  return { received: Number(row[1]), sent: Number(row[9]) };
}

/** To and from programs at the switch. The bridge's own counters omit the packets that it forwards. */
export function operatorBytes(): number {
  const { received, sent } = bytesOf(process.pid, 'br0');
  return received + sent;
}

/** Its ends of TCP connections with other addresses. */
function connectionEnds(host: HostMachine): number {
  return ['tcp', 'tcp6']
    .flatMap((file) => rowsOf(`/proc/${pidOf(host)}/net/${file}`))
    .filter(([, own, other, state]) => state === ESTABLISHED && own?.split(':')[0] !== other?.split(':')[0])
    .length;
}

function cpuByProcess(host: HostMachine): Map<number, number> {
  const times = new Map<number, number>();
  for (const pid of descendantsOf(pidOf(host)))
    try {
      times.set(pid, cpuUs(pid));
    } catch {
      // It has exited.
    }
  return times;
}

export async function measureIdle(
  hosts: readonly HostMachine[],
  leader: HostMachine,
  forMs: number,
): Promise<Idle> {
  const beganMs = performance.now();
  const before = hosts.map((host) => ({
    host,
    cpu: cpuByProcess(host),
    sent: bytesOf(pidOf(host), 'eth0').sent,
  }));
  await sleep(systemClock, forMs);
  const seconds = (performance.now() - beganMs) / 1_000;
  const used = before.map(({ host, cpu, sent }) => ({
    host,
    percent: sum([...cpuByProcess(host)].map(([pid, us]) => us - (cpu.get(pid) ?? 0))) / seconds / 10_000,
    kiBPerSecond: (bytesOf(pidOf(host), 'eth0').sent - sent) / seconds / 1_024,
  }));
  const ofLeader = used.filter(({ host }) => host === leader);
  const memoryOf = (host: HostMachine): number => Math.round(proportionalMiB(descendantsOf(pidOf(host))));
  return {
    corePercent: round(sum(used.map(({ percent }) => percent))),
    memoryMiB: sum(hosts.map(memoryOf)),
    sentKiBPerSecond: round(sum(used.map(({ kiBPerSecond }) => kiBPerSecond))),
    leaderCorePercent: round(sum(ofLeader.map(({ percent }) => percent))),
    leaderMemoryMiB: memoryOf(leader),
    leaderKiBPerSecond: round(sum(ofLeader.map(({ kiBPerSecond }) => kiBPerSecond))),
    connections: Math.floor(sum(hosts.map(connectionEnds)) / 2),
  };
}
