/**
 * Decides when a dead host of `baton host token --ephemeral` is removed. Times are monotonic.
 *
 *   EH1  a host is dead while neither its agent, nor its worker, nor a data plane of it reports;
 *   EH2  only time in which one leader could have received their reports counts. A new term, a pause and a lost bus restart the count;
 *   EH3  so does the silence of all other hosts, if there are several: the leader's own link may be down. A join proves that link;
 *   EH4  a host's row records that it has volumes, because a later leader gets no report from a dead worker.
 */
import { durationText } from '../../lib/quantities.ts';
import { isEphemeral, type Host } from '../model/host.ts';
import type { Decision, Facts } from './facts.ts';
import { isRestarting } from './restart.ts';
import { decideRemoval } from './steps.ts';

/** EH2: the longest time between two observations. */
const GAP_MS = 5_000;
/** Before a join replaces it. After an outage, a running worker reports well within this time. */
const REPLACED_MS = 10_000;

export class DeadHosts {
  /** By host. */
  #sinceMs = new Map<number, number>();
  #observedMs = Number.NEGATIVE_INFINITY;
  /** EH3: when it last applied. */
  #aloneMs = Number.NEGATIVE_INFINITY;

  /** @param others all hosts but the leader's @param isDead EH1; false for all while the leader's bus is down */
  observe(others: readonly Host[], isDead: (host: Host) => boolean, nowMs: number): void {
    if (nowMs - this.#observedMs > GAP_MS) this.#sinceMs.clear();
    const dead = others.filter(isDead);
    this.#sinceMs = new Map(dead.map(({ number }) => [number, this.#sinceMs.get(number) ?? nowMs]));
    this.#observedMs = nowMs;
    if (dead.length > 1 && dead.length === others.length) this.#aloneMs = nowMs;
  }

  /** Undefined: its time is not over. */
  decideExpiry(facts: Facts, host: Host): Decision | undefined {
    const { ephemeralMs = Number.POSITIVE_INFINITY } = host;
    const deadMs = Math.min(this.#deadMs(host), this.#observedMs - this.#aloneMs);
    if (deadMs < ephemeralMs || isRestarting(host, facts.wallMs)) return undefined;
    return removalOf(facts, host, `it is ephemeral, and has been dead for ${durationText(ephemeralMs)}`);
  }

  /** Whether another machine may join at its address. */
  isReplaceable(host: Host): boolean {
    return this.#deadMs(host) >= REPLACED_MS;
  }

  /** 0 for a host that only an operator removes. */
  #deadMs(host: Host): number {
    const sinceMs = isEphemeral(host) ? this.#sinceMs.get(host.number) : undefined;
    return sinceMs === undefined ? 0 : this.#observedMs - sinceMs;
  }
}

export function decideReplacement(facts: Facts, host: Host): Decision | undefined {
  return removalOf(facts, host, 'it is ephemeral and dead, and another machine joins at its address');
}

function removalOf(facts: Facts, host: Host, message: string): Decision | undefined {
  const decision = decideRemoval(facts, host, true);
  return decision?.event === undefined ? decision : { ...decision, event: { ...decision.event, message } };
}

/** EH4. @param hasVolumes undefined: its worker has no current report */
export function decideVolumes(host: Host, hasVolumes: boolean | undefined): Decision | undefined {
  if (hasVolumes === undefined || hasVolumes === (host.hasVolumes ?? false)) return undefined;
  return { edit: { hosts: [{ ...host, hasVolumes }] } };
}
