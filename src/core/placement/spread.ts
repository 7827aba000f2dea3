/**
 * Spreads siblings, the sandboxes of one revision or one background process, over failure domains: zones, the
 * hosts in a zone, and the workers on a host. So the loss of one domain leaves some of them. placement.ts
 * ranks workers by it, and the leader uses it to choose the sandboxes that stop.
 *
 *   FD1  The sandboxes of a minimum, and the first three in any case, go to the zone with the fewest
 *        siblings, then to such a host, then to such a worker. Further ones prefer only a domain without any,
 *        and none once three hosts have some, because each new host costs a download.
 *   FD2  When some siblings must end, the others stay in as many domains as they can.
 */

export interface Located {
  /** The worker's label `zone`. Workers without one share a zone. */
  readonly zone?: string;
  /** The worker's host. Without one, it counts as having a host of its own. */
  readonly host?: string;
}

interface Sibling {
  readonly worker: Located;
}

const ENOUGH_HOSTS = 3;
/**
 * At most this many siblings are spread evenly, because each such placement counts all of them. The rest of a
 * larger minimum is treated like further sandboxes.
 */
const MAX_EVEN = 64;

const zoneOf = (worker: Located): unknown => worker.zone;
const hostOf = (worker: Located): unknown => worker.host ?? worker;
const itself = (worker: Located): unknown => worker;

/** Ranks the workers for one more sibling (FD1). */
export class Spread {
  readonly #zones = new Map<unknown, number>();
  readonly #hosts = new Map<unknown, number>();
  readonly #workers = new Map<unknown, number>();
  /** Counts above this are treated as equal. */
  #most = MAX_EVEN;

  /**
   * Counts the siblings, or returns undefined if all workers are equally good.
   * @param stays returns false for a sibling that is ending, or is being replaced
   * @param min the revision's minimum number of sandboxes
   */
  static of<T extends Sibling>(
    siblings: Iterable<T>,
    stays: (sibling: T) => boolean,
    min: number,
  ): Spread | undefined {
    let evenLeft = Math.min(MAX_EVEN, Math.max(ENOUGH_HOSTS, min));
    let spread: Spread | undefined;
    for (const sibling of siblings) {
      if (!stays(sibling)) continue;
      spread ??= new Spread();
      increment(spread.#zones, zoneOf(sibling.worker));
      increment(spread.#hosts, hostOf(sibling.worker));
      increment(spread.#workers, sibling.worker);
      if (--evenLeft > 0) continue;
      if (spread.#hosts.size >= ENOUGH_HOSTS) return undefined;
      spread.#most = 1;
    }
    return spread;
  }

  /** Returns how crowded the worker's domains are with siblings. Lower is better. */
  crowding(worker: Located): number {
    const most = this.#most;
    const inZone = Math.min(most, this.#zones.get(zoneOf(worker)) ?? 0);
    const onHost = Math.min(most, this.#hosts.get(hostOf(worker)) ?? 0);
    const onWorker = onHost === 0 ? 0 : Math.min(most, this.#workers.get(worker) ?? 0);
    return (inZone * MAX_EVEN + onHost) * MAX_EVEN + onWorker;
  }

  /**
   * Whether a search should go on, because the siblings are still spread evenly (FD1) and the worker's host
   * or named zone has some.
   */
  isShared(worker: Located): boolean {
    if (this.#most === 1) return false;
    return this.#hosts.has(hostOf(worker)) || (Boolean(worker.zone) && this.#zones.has(worker.zone));
  }
}

/** Increments a domain's count, and returns its previous value. */
function increment(counts: Map<unknown, number>, domain: unknown): number {
  const count = counts.get(domain) ?? 0;
  counts.set(domain, count + 1);
  return count;
}

/**
 * Sorts siblings so that the domains take turns. However many are then taken from the front, they are spread
 * (FD2). Apart from that, the order stays.
 */
export function interleaved<T extends Sibling>(siblings: readonly T[]): T[] {
  let order = [...siblings];
  if (order.length <= 2) return order;
  for (const domainOf of [itself, hostOf, zoneOf]) {
    const counts = new Map<unknown, number>();
    order = order
      .map((sibling) => ({ sibling, turn: increment(counts, domainOf(sibling.worker)) }))
      .sort((a, b) => a.turn - b.turn)
      .map(({ sibling }) => sibling);
  }
  return order;
}

/**
 * Whether the `others`, at least two, are all on one host or in one zone, and only `one` is elsewhere (FD2).
 */
export function isOnlyElsewhere(one: Sibling, others: readonly Sibling[]): boolean {
  const [first, second] = others;
  if (first === undefined || second === undefined) return false;
  return [zoneOf, hostOf].some((domainOf) => {
    const domain = domainOf(first.worker);
    return domainOf(one.worker) !== domain && others.every(({ worker }) => domainOf(worker) === domain);
  });
}
