/**
 * A data plane's record of when each quota last kept a sandbox from starting, according to the leader's
 * beacons. It explains to a caller why a request has waited in vain. A quota limits all functions whose names
 * have one prefix.
 */
import { RESOURCE_NAMES, type ReachedQuota } from '../model/cluster/quota.ts';
import { reaches } from '../model/cluster/token.ts';

/**
 * A quota also explains a request that arrived up to this long after the last beacon that named it. A request
 * that is refused at once has no beacon during its wait. The time covers several beacons.
 */
const RECENT_MS = 1_000;
/** An entry is dropped after this time, which is the longest `queueTimeoutMs`. */
const KEEP_MS = 600_000;

export class ReachedQuotas {
  readonly #byPrefix = new Map<string, ReachedQuota & { readonly atMs: number }>();

  onBeacon(quotas: readonly ReachedQuota[], nowMs: number): void {
    for (const quota of quotas) this.#byPrefix.set(quota.prefix, { atMs: nowMs, ...quota });
    for (const { prefix, atMs } of this.#byPrefix.values())
      if (nowMs - atMs > KEEP_MS) this.#byPrefix.delete(prefix);
  }

  /**
   * Names a quota of the function that was reached while the request waited or shortly before, if there is
   * one. The text is for callers, so it has no figures.
   */
  explain(name: string, arrivedMs: number): string | undefined {
    for (const quota of this.#byPrefix.values())
      if (quota.atMs > arrivedMs - RECENT_MS && reaches(quota, name))
        return `the ${RESOURCE_NAMES[quota.resource]} quota of ${quota.prefix} is used up`;
    return undefined;
  }
}
