/**
 * Applies the `rateLimit` of functions, for gate.ts. The token buckets are in rate-limiter.ts. A limit holds
 * for the whole cluster, but no request waits for a message: each data plane decides alone, and sends its
 * usage to the others through the leader.
 */
import { clientBehindProxies, clientNetwork } from '../../core/access/client-address.ts';
import { RateLimiter } from '../../core/access/rate-limiter.ts';
import type { CallerIdentity, RateLimit, RateUsage } from '../../core/model/functions/access.ts';
import type { SpecBatch } from '../../core/model/messages/broadcast.ts';
import type { FunctionUid } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';
import type { InboundRequest } from '../../ports/http-front.ts';
import type { Clock, Timer } from '../../ports/system.ts';
import { forwardedFor } from '../http/caller.ts';

export interface RateLimitsOptions {
  readonly self: string;
  readonly clock: Clock;
  readonly isTrustedProxy: (address: string) => boolean;
  readonly limitOf: (uid: FunctionUid) => RateLimit | undefined;
  /** Sends this data plane's usage to the leader. Without a leader, that usage is lost. */
  readonly send: (usage: readonly RateUsage[]) => void;
}

export class RateLimits {
  readonly #options: RateLimitsOptions;
  readonly #limiter = new RateLimiter();
  #timer: Timer | undefined;

  constructor(options: RateLimitsOptions) {
    this.#options = options;
  }

  get buckets(): number {
    return this.#limiter.size;
  }

  /**
   * Counts a request. Returns 0 if it is admitted, and otherwise the milliseconds until a request would be.
   */
  take(
    uid: FunctionUid,
    limit: RateLimit,
    request: InboundRequest,
    caller: CallerIdentity | undefined,
  ): number {
    const { clock, send } = this.#options;
    const waitMs = this.#limiter.take(uid, this.#subjectOf(limit, request, caller), limit, clock.now());
    if (waitMs === 0)
      this.#timer ??= clock.after(limits.rateUsageMs, () => {
        this.#timer = undefined;
        send(this.#limiter.takeUsage());
      });
    return waitMs;
  }

  /**
   * Subtracts the usage of another data plane from the buckets here. The leader broadcasts each usage to all
   * data planes, so this one also receives its own, and ignores it.
   */
  onUsage({ dataPlane, rows }: NonNullable<SpecBatch['usage']>): void {
    const { clock, limitOf, self } = this.#options;
    if (dataPlane === self) return;
    for (const row of rows) {
      const limit = limitOf(row.uid);
      if (limit !== undefined) this.#limiter.subtract(row, limit, clock.now());
    }
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /**
   * Returns whose bucket a request uses: that of the whole function, of the caller's identity, or of the
   * caller's network. All functions on a worker share the worker's IP address, so calling functions are
   * counted by name instead.
   */
  #subjectOf({ per }: RateLimit, request: InboundRequest, caller: CallerIdentity | undefined): string {
    if (per === 'function') return '';
    if (caller !== undefined && (per === 'key' || caller.startsWith('function:')))
      return caller.slice(0, limits.rateSubjectChars);
    const { isTrustedProxy } = this.#options;
    const { remoteAddress, headers } = request;
    const forwarded = isTrustedProxy(remoteAddress) ? forwardedFor(headers) : undefined;
    const address = forwarded === undefined ? remoteAddress : clientBehindProxies(forwarded, isTrustedProxy);
    return clientNetwork(address) || 'unknown';
  }
}
