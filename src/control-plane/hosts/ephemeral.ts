/**
 * Connects the leader to the rules for ephemeral hosts. Such a host is removed automatically after it has
 * been dead for its stated time, unless it has volumes. This file observes which hosts are dead, and commits
 * the decisions of core/hosts/ephemeral.ts. driver.ts calls it in its ticks, and hosts.ts when a new host
 * wants the address of an existing one.
 */
import { decideVolumes } from '../../core/hosts/ephemeral.ts';
import type { Decision, Facts } from '../../core/hosts/facts.ts';
import { dataPlanesOf, replicaOf, workerOf, type Host } from '../../core/model/cluster/host.ts';
import { ROOT } from '../../core/model/cluster/token.ts';
import type { HostsTerm } from './term.ts';

/**
 * Records which hosts other than the leader's own are dead: neither their agent (the program that runs a
 * host's processes), their worker nor a data plane is live, although the leader's bus is up.
 */
export function observeDeadHosts({ table, agents, leader, leadership, parts, dead }: HostsTerm): void {
  const nowMs = parts.clock.now();
  const { up: isBusUp } = leadership.ports.bus.status();
  const livePlanes = new Set(leader.dataPlanes().flatMap(({ id, live }) => (live ? id : [])));
  const isDead = (host: Host): boolean =>
    isBusUp &&
    !agents.isLive(host.number, nowMs) &&
    !leader.isWorkerAlive(workerOf(host)) &&
    !dataPlanesOf(host).some((id) => livePlanes.has(id));
  const others = table.list().filter((host) => replicaOf(host) !== parts.self.id);
  dead.observe(others, isDead, nowMs);
}

/**
 * Commits the decisions that are due for ephemeral hosts. Call this in each tick in which the leader may act.
 */
export async function reviewEphemeralHosts(term: HostsTerm, facts: Facts): Promise<void> {
  const hosts = term.table.list().filter(({ ephemeralMs }) => ephemeralMs !== undefined);
  if (hosts.length > 0) observeDeadHosts(term);
  for (const { number } of hosts) {
    const decide = (): Decision | undefined => {
      const host = term.table.get(number);
      if (host === undefined) return undefined;
      return (
        decideVolumes(host, term.leader.offersVolumes(workerOf(host))) ?? term.dead.decideExpiry(facts, host)
      );
    };
    if (decide() !== undefined) await term.edit(ROOT, decide);
  }
}
