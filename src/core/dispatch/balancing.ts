/**
 * The policies of load balancing, which choose the endpoint for the next request. A function selects one by
 * its name in `BALANCING`, and revision-dispatch.ts calls it. A slot is room for one request at an endpoint.
 *
 * To add a policy, add an entry there, and its name to `LOAD_BALANCING` in ../model/function.ts. An older
 * replica cannot decode the new name, so list it with a new capability under `laterValues` of its key in
 * ../model/functions/revision-keys.ts. The golden test does not detect an omission, because names are strings
 * on the wire. An older data plane rejects the name too, so wire/spec-codec.ts must send data planes a known
 * name and a new field. Then describe it in the key's schema, and run `npm run docs`.
 */
import { assert } from '../../lib/assert.ts';
import type { Prng } from '../../lib/prng.ts';
import type { LoadBalancing } from '../model/function.ts';
import type { EndpointState } from './endpoint.ts';

export interface Candidates {
  /** The endpoints with a free slot, in no particular order. A policy is only called with two or more. */
  readonly free: readonly EndpointState[];
  /** All endpoints that take requests, with or without a free slot. */
  readonly ready: readonly EndpointState[];
  readonly random: Prng;
  /**
   * Returns a nearer endpoint with no more requests, if nearness.ts finds a suitable one, and otherwise
   * `picked`.
   */
  readonly nearer: (picked: EndpointState) => EndpointState;
  /** The position in `ready` at which round robin continues. */
  cursor: number;
}

/** The policies by the name that a specification uses. To add a policy, add an entry. */
export const BALANCING: Readonly<Record<LoadBalancing, (candidates: Candidates) => EndpointState>> = {
  /** Takes the less loaded of two random endpoints. */
  'two-choices'({ free, random, nearer }: Candidates): EndpointState {
    const i = random.below(free.length);
    const other = random.below(free.length - 1);
    const a = at(free, i);
    const b = at(free, other >= i ? other + 1 : other);
    return nearer(isBetter(b, a) ? b : a);
  },

  /** Takes the endpoints in the order of `ready`, and skips those without a free slot. */
  'round-robin'(candidates: Candidates): EndpointState {
    const { free, ready, cursor } = candidates;
    for (let k = 0; k < ready.length; k++) {
      const index = (cursor + k) % ready.length;
      const candidate = at(ready, index);
      if (candidate.freeIndex === -1) continue;
      candidates.cursor = index + 1;
      return candidate;
    }
    return at(free, 0);
  },

  random({ free, random }: Candidates): EndpointState {
    return at(free, random.below(free.length));
  },

  /** Starts at a random position, so that endpoints with equal load share the requests. */
  'least-loaded'({ free, random, nearer }: Candidates): EndpointState {
    const start = random.below(free.length);
    let best = at(free, start);
    for (let k = 1; k < free.length; k++) {
      const candidate = at(free, (start + k) % free.length);
      if (isBetter(candidate, best)) best = candidate;
    }
    return nearer(best);
  },

  /**
   * Takes a random endpoint for a caller whose cookie names no sandbox yet. Callers with such a cookie wait
   * for their own sandbox, in revision-dispatch.ts. Sessions are often idle, so the present load is a poor
   * guide.
   */
  cookie({ free, random }: Candidates): EndpointState {
    return at(free, random.below(free.length));
  },
};

/**
 * Whether `one` is preferred, usually because it has fewer requests.
 *
 * At equal load, an endpoint without any result yet goes before one that has kept failing since the new one
 * arrived. The leader may have started the new sandbox to find out whether the other's host is at fault, so
 * it needs requests. All other ties are left to chance. A failing sandbox can then show that its errors have
 * ended, and the bad requests of a periodic caller do not all reach the same sandbox.
 */
function isBetter(one: EndpointState, other: EndpointState): boolean {
  if (one.inFlight !== other.inFlight) return one.inFlight < other.inFlight;
  const keepsFailing = other.outcomes.onlyFails && other.activeMs > one.sinceMs;
  return keepsFailing && !one.outcomes.hasSucceeded && !one.outcomes.isFailing;
}

function at(endpoints: readonly EndpointState[], index: number): EndpointState {
  const state = endpoints[index];
  assert(state !== undefined, 'an endpoint is chosen from the list');
  return state;
}
