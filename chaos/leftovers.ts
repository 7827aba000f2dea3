/** Finds processes that outlive a run, also those that no process file records. */
import { membersOf } from '../src/hosting/local/members.ts';
import { hasCluster } from '../src/hosting/local/topology.ts';
import { POLL_MS } from '../cluster/testbed/testbed.ts';
import { systemClock } from '../src/os/clock.ts';
import { loadLocalCluster } from '../src/config/cluster.ts';
import { holdsWithin } from '../src/lib/waiting.ts';
import { TOXIPROXY } from './network/toxiproxy.ts';
import { processesOf } from './proc.ts';

const GONE_TIMEOUT_MS = 5_000;

/** @returns command lines of processes of this directory that were left; there should be none */
export async function killLeftovers(directory: string): Promise<string[]> {
  if (!hasCluster(directory)) return [];
  const members = membersOf(directory, loadLocalCluster(directory));
  const left = (): string[] => processesOf(directory, [...members.map(({ id }) => id), TOXIPROXY]);
  await holdsWithin(systemClock, () => left().length === 0, { everyMs: POLL_MS, timeoutMs: GONE_TIMEOUT_MS });
  const stayed = left();
  // This is reported as a failure; the processes still have to be ended.
  for (const line of stayed) {
    try {
      process.kill(Number.parseInt(line, 10), 'SIGKILL');
    } catch {
      // It ended meanwhile.
    }
  }
  return stayed;
}
