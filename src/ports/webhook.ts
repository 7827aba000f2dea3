/** Requests to the receivers of alerts. */
import type { Payload } from '../core/alerts/formats.ts';

export interface DeliveryFailure {
  /** It contains no part of the URL except the host. */
  readonly reason: string;
  /** From `Retry-After`; 0 without it. */
  readonly retryAfterMs: number;
}

/**
 * Makes one attempt within a few seconds, and never rejects.
 * @param payload undefined: a GET request
 * @returns undefined if the receiver has accepted it
 */
export type CallWebhook = (url: string, payload: Payload | undefined) => Promise<DeliveryFailure | undefined>;
