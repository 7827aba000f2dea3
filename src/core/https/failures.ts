/**
 * Decides the waits after a failed request to the certificate authority (ACME). An order is the process of
 * obtaining one host name's certificate. A backoff delays the order of one host, and a pause delays all
 * requests. Both are replicated, so they outlast failovers and restarts.
 *
 * A `Retry-After` with 429 or 503 usually holds for all hosts. The exception is a rate limit whose message
 * shows that it concerns the host or its domain.
 */
import { unreachable } from '../../lib/assert.ts';
import { limits } from '../../lib/limits.ts';
import type { AcmeAccount, Backoff, HostOrder, HttpsEdit } from '../model/cluster/https.ts';
import { domainBudget, emptyUntil } from './budgets.ts';

export interface AcmeFailure {
  /**
   * - `outage`: the authority is unreachable or broken.
   * - `no-account`: it does not know the account.
   * - `deactivated`: it refuses the account's key for good.
   * - `rejected`: it refuses this host.
   * - `lost`: it does not know the order.
   * - `slow`: the order is still open.
   */
  readonly kind: 'outage' | 'no-account' | 'deactivated' | 'rate-limit' | 'rejected' | 'lost' | 'slow';
  readonly reason: string;
  /** The time from the header `Retry-After`. */
  readonly retryAfterMs?: number | undefined;
}

const MINUTE_MS = 60_000;
/**
 * The waits after successive rejections. Let's Encrypt allows five failed validations of a host in an hour,
 * and the sixth order comes after 81 minutes.
 */
const REJECTION_MS = [10_000, MINUTE_MS, 5 * MINUTE_MS, 15 * MINUTE_MS, 60 * MINUTE_MS, 180 * MINUTE_MS];
const FIRST_OUTAGE_MS = 2_000;
/** The first wait for a rate limit without `Retry-After`. */
const FIRST_RATE_LIMIT_MS = MINUTE_MS;
const LAST_RATE_LIMIT_MS = 60 * MINUTE_MS;
/** The longest `Retry-After` that is obeyed, which is above the longest period of a rate limit. */
const MAX_RETRY_AFTER_MS = 8 * 1_440 * MINUTE_MS;
/**
 * The longest `Retry-After` that counts as the interval between two polls, and the interval that replaces a
 * longer one.
 */
const MAX_POLL_MS = MINUTE_MS;
const USUAL_POLL_MS = 10_000;

/**
 * Returns the interval between two polls of an order. A long `Retry-After` is not obeyed, because ZeroSSL
 * sends one of a day for a validation that ends within minutes
 * (https://github.com/acmesh-official/acme.sh/issues/6221).
 */
export function pollIntervalMs(retryAfterMs = 0): number {
  return retryAfterMs > MAX_POLL_MS ? USUAL_POLL_MS : retryAfterMs;
}

/**
 * Whether the wait is in force. One that begins further in the future than clocks may differ was set by a
 * wrong clock, and is ignored.
 */
export function isWaiting(backoff: Backoff | undefined, wallMs: number): backoff is Backoff {
  return (
    backoff !== undefined && wallMs < backoff.untilMs && wallMs > backoff.sinceMs - limits.hostClockSkewMs
  );
}

/**
 * Returns the wait after one more failure. It doubles with each up to a limit, unless `leastMs` gives its
 * length, and a longer `Retry-After` goes before both. A running wait is not shortened.
 */
function next(before: Backoff | undefined, failure: AcmeFailure, wallMs: number, leastMs = 0): Backoff {
  const { kind, reason, retryAfterMs } = failure;
  const isRateLimit = kind === 'rate-limit';
  // Requests that fail together count once.
  const isRunning = isWaiting(before, wallMs);
  const failures = (before?.failures ?? 0) + Number(!isRunning);
  const [firstMs, lastMs] =
    isRateLimit && retryAfterMs === undefined
      ? [FIRST_RATE_LIMIT_MS, LAST_RATE_LIMIT_MS]
      : [FIRST_OUTAGE_MS, limits.acmeOutageMs];
  const ownMs = leastMs || Math.min(lastMs, firstMs * 2 ** (failures - 1));
  const untilMs = wallMs + Math.max(ownMs, Math.min(retryAfterMs ?? 0, MAX_RETRY_AFTER_MS));
  if (isRunning && before.untilMs > untilMs) return before;
  return { failures, sinceMs: wallMs, untilMs, reason: reason.slice(0, limits.acmeReasonChars), isRateLimit };
}

/** The stored state at the time of a failure. */
export interface Failed {
  readonly account: AcmeAccount;
  readonly pause: Backoff | undefined;
  readonly order: HostOrder;
  /** The registered domain of the order's host. */
  readonly domain: string;
}

/**
 * Returns the edit after a failed request for an order. Only a failure that concerns all hosts pauses the
 * others, because one bad name must not delay their renewals.
 */
export function afterFailure(failed: Failed, failure: AcmeFailure, wallMs: number): HttpsEdit {
  const { account, order, domain } = failed;
  const backoff = next(order.backoff, failure, wallMs);
  const pause = next(failed.pause, failure, wallMs);
  const paused = { pause, orders: [{ ...order, backoff: pause }] };
  switch (failure.kind) {
    case 'outage':
      return paused;
    case 'deactivated': {
      const reason = `${failure.reason}; run baton https enable again, which creates a new account`;
      return afterFailure(failed, { kind: 'outage', reason }, wallMs);
    }
    case 'no-account':
      return { ...paused, account: { ...account, url: '' }, orders: [{ ...order, placed: undefined }] };
    case 'slow':
      return { orders: [{ ...order, backoff }] };
    case 'lost':
      return { orders: [{ ...order, placed: undefined, backoff }] };
    case 'rejected': {
      const { rejections = 0 } = order;
      const longer = next(order.backoff, failure, wallMs, REJECTION_MS[rejections] ?? limits.refusedOrderMs);
      return {
        ...(!isWaiting(failed.pause, wallMs) && { pause: null }),
        orders: [{ ...order, placed: undefined, backoff: longer, rejections: rejections + 1 }],
      };
    }
    case 'rate-limit':
      // The protocol has no field for the scope of a limit. Let's Encrypt quotes the host or the domain in
      // its text.
      if (failure.reason.includes(`issued for "${domain}"`))
        return {
          orders: [{ ...order, backoff }],
          budgets: emptyUntil(domainBudget(domain), backoff.untilMs),
        };
      return failure.reason.includes(order.host) || failure.reason.includes('exact set')
        ? { orders: [{ ...order, backoff }] }
        : paused;
    default:
      return unreachable(failure.kind, 'failure');
  }
}

/**
 * Returns the edit after a failed request for advice, which is the authority's suggestion of when to renew a
 * certificate. The failure only delays the next such request, unless it concerns all requests.
 */
export function afterAdviceFailure(
  { order, pause }: Pick<Failed, 'order' | 'pause'>,
  failure: AcmeFailure,
  wallMs: number,
): HttpsEdit {
  const waitMs = Math.max(60 * MINUTE_MS, Math.min(failure.retryAfterMs ?? 0, MAX_RETRY_AFTER_MS));
  const orders = [{ ...order, advice: { window: order.advice?.window, askAgainMs: wallMs + waitMs } }];
  const concernsAll = failure.kind === 'outage' || failure.kind === 'rate-limit';
  return concernsAll ? { orders, pause: next(pause, failure, wallMs) } : { orders };
}
