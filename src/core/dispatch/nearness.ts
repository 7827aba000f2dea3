/**
 * Among equally loaded sandboxes, a data plane prefers those on its own host, and then those in its zone. A
 * policy of balancing.ts picks an endpoint, and `insteadOf` may replace it by a nearer one.
 *
 *   NX1  A sandbox with recent failures neither wins nor loses by its distance. It looks idle if it fails
 *        quickly, and it can be judged only if both it and the revision's other sandboxes get requests.
 *   NX2  A sandbox that joins much later than the near one keeps its share until it has worked, because the
 *        leader may be trying its host.
 */
import type { ConnectionCheck } from '../model/messages/condition.ts';
import type { Candidates } from './balancing.ts';
import type { EndpointState } from './endpoint.ts';

const OWN_HOST = 0;
const OWN_ZONE = 1;
const FAR = 2;
/**
 * At most this many endpoints of each distance are compared, which bounds the work for a request in a large
 * revision.
 */
const MAX_COMPARED = 4;
/**
 * An endpoint that arrives this much later than the near one may be the leader's test of whether its host
 * works. So it keeps its share of the requests until it has served several successfully (NX2).
 */
const LATE_MS = 30_000;
/** The leader's test of a host is over after this time (NX2). */
const NEW_MS = 120_000;
/**
 * The table of workers is cleared at this size, because workers with new names come and go. Later checks fill
 * in the present ones again.
 */
const MAX_WORKERS = 16_384;

/**
 * The distances of workers from this data plane. It learns their hosts and zones from the leader's requests
 * to check connections. A data plane is in the zone of the workers on its host.
 */
export class Distances {
  /** A counter that grows with each change. */
  version = 0;
  readonly #host: string | undefined;
  readonly #workers = new Map<string, ConnectionCheck>();
  #zone: string | undefined = undefined;

  constructor(host: string | undefined) {
    this.#host = host;
  }

  learn(checks: readonly ConnectionCheck[]): void {
    for (const check of checks) {
      const { id, host, zone } = check;
      const known = this.#workers.get(id);
      if (host === undefined || (known?.host === host && known.zone === zone)) continue;
      if (this.#workers.size === MAX_WORKERS) this.#workers.clear();
      this.#workers.set(id, check);
      if (host === this.#host) this.#zone = zone;
      this.version++;
    }
  }

  of({ endpoint }: EndpointState): number {
    const worker = this.#workers.get(endpoint.worker);
    if (worker === undefined) return FAR;
    if (worker.host === this.#host) return OWN_HOST;
    return worker.zone && worker.zone === this.#zone ? OWN_ZONE : FAR;
  }
}

/** The near endpoints of one revision. */
export class NearEndpoints {
  readonly #distances: Distances;
  /** The ready endpoints on the own host, and those in the own zone. */
  #tiers: EndpointState[][] = [];
  #version = -1;

  constructor(distances: Distances) {
    this.#distances = distances;
  }

  /** Call this when the ready endpoints have changed. */
  reset(): void {
    this.#version = -1;
  }

  /** Returns a nearer endpoint that has no more requests than the policy's choice, or else that choice. */
  insteadOf(picked: EndpointState, { ready, random }: Candidates): EndpointState {
    const distances = this.#distances;
    const distance = distances.of(picked);
    if (distance === OWN_HOST || picked.outcomes.isFailing) return picked;
    if (this.#version !== distances.version) {
      this.#tiers = [OWN_HOST, OWN_ZONE].map((tier) => ready.filter((one) => distances.of(one) === tier));
      this.#version = distances.version;
    }
    for (let tier = OWN_HOST; tier < distance; tier++) {
      const near = this.#tiers[tier] ?? [];
      const start = near.length > 1 ? random.below(near.length) : 0;
      for (let k = 0; k < Math.min(near.length, MAX_COMPARED); k++) {
        const candidate = near[(start + k) % near.length];
        if (candidate !== undefined && isAsGood(candidate, picked)) return candidate;
      }
    }
    return picked;
  }
}

/**
 * Whether `near` may replace the policy's choice. It can be full although it has no more requests, because
 * the number of requests that one sandbox gets at a time (`slots`) may have been lowered (throttle.ts).
 */
function isAsGood(near: EndpointState, picked: EndpointState): boolean {
  if (near.inFlight > picked.inFlight || near.inFlight >= near.slots || near.outcomes.isFailing) return false;
  const isNew = picked.sinceMs - near.sinceMs >= LATE_MS && picked.activeMs - picked.sinceMs < NEW_MS;
  return picked.outcomes.hasWorked || !isNew;
}
