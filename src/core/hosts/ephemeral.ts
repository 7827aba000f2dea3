/**
 * Decides when the leader removes a dead ephemeral host, which is one that joined with a token of `baton host
 * token --ephemeral`. control-plane/hosts/ephemeral.ts calls it. Times are monotonic.
 *
 * A host's agent is the process that manages it. A volume is a directory in which a function stores data on
 * that host.
 *
 *   EH1  A host is dead while neither its agent, nor its worker, nor one of its data planes reports.
 *   EH2  Only time in which one leader could have received their reports counts. A new term, a pause and a
 *        lost bus restart the count.
 *   EH3  If there are several other hosts and all are silent, the leader's own network link may be down. So
 *        that restarts the count towards a host's expiry too. It does not delay the replacement of a host by
 *        a machine that joins at its address, because the join shows that the link works.
 *   EH4  A host's row records that it has volumes, because a later leader gets no report from a dead worker.
 *        Such a host is not removed.
 */
import { durationText } from '../../lib/quantities.ts';
import { isEphemeral, type Host } from '../model/cluster/host.ts';
import type { Decision, Facts } from './facts.ts';
import { isRestarting } from './restart.ts';
import { decideRemoval } from './steps.ts';

/** A longer time between two observations counts as a pause of the leader (EH2). */
const GAP_MS = 5_000;
/**
 * A join may replace a host that has been dead for this long. After an outage, a running worker reports well
 * within this time.
 */
const REPLACED_MS = 10_000;

export class DeadHosts {
  /** Since when each host, by its number, has been dead. */
  #sinceMs = new Map<number, number>();
  #observedMs = Number.NEGATIVE_INFINITY;
  /** When all other hosts were last silent (EH3). */
  #aloneMs = Number.NEGATIVE_INFINITY;

  /**
   * Records which hosts are dead now.
   * @param others all hosts but the leader's
   * @param isDead applies EH1, and must be false for all while the leader's bus is down
   */
  observe(others: readonly Host[], isDead: (host: Host) => boolean, nowMs: number): void {
    if (nowMs - this.#observedMs > GAP_MS) this.#sinceMs.clear();
    const dead = others.filter(isDead);
    this.#sinceMs = new Map(dead.map(({ number }) => [number, this.#sinceMs.get(number) ?? nowMs]));
    this.#observedMs = nowMs;
    if (dead.length > 1 && dead.length === others.length) this.#aloneMs = nowMs;
  }

  /**
   * Decides the removal of a host that has been dead for its `ephemeralMs`, or returns undefined before that
   * and while the host restarts for an upgrade.
   */
  decideExpiry(facts: Facts, host: Host): Decision | undefined {
    const { ephemeralMs = Number.POSITIVE_INFINITY } = host;
    const deadMs = Math.min(this.#deadMs(host), this.#observedMs - this.#aloneMs);
    if (deadMs < ephemeralMs || isRestarting(host, facts.wallMs)) return undefined;
    return removalOf(facts, host, `it is ephemeral, and has been dead for ${durationText(ephemeralMs)}`);
  }

  /** Whether another machine may join at this host's address. */
  isReplaceable(host: Host): boolean {
    return this.#deadMs(host) >= REPLACED_MS;
  }

  /** Returns for how long the host has been dead. It is 0 for a host that only an operator removes. */
  #deadMs(host: Host): number {
    const sinceMs = isEphemeral(host) ? this.#sinceMs.get(host.number) : undefined;
    return sinceMs === undefined ? 0 : this.#observedMs - sinceMs;
  }
}

/** Decides the removal of a dead ephemeral host at whose address another machine wants to join. */
export function decideReplacement(facts: Facts, host: Host): Decision | undefined {
  return removalOf(facts, host, 'it is ephemeral and dead, and another machine joins at its address');
}

function removalOf(facts: Facts, host: Host, message: string): Decision | undefined {
  const decision = decideRemoval(facts, host, true);
  return decision?.event === undefined ? decision : { ...decision, event: { ...decision.event, message } };
}

/**
 * Updates the row if the host has gained or lost its volumes (EH4).
 * @param hasVolumes undefined if its worker has no current report
 */
export function decideVolumes(host: Host, hasVolumes: boolean | undefined): Decision | undefined {
  if (hasVolumes === undefined || hasVolumes === (host.hasVolumes ?? false)) return undefined;
  return { edit: { hosts: [{ ...host, hasVolumes }] } };
}
