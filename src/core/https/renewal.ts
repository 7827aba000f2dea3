/**
 * Decides when the certificate of a host name is renewed, and when a warning begins for one that baton cannot
 * renew, such as an uploaded one. A certificate authority may give advice, which is a window of time for the
 * renewal (RFC 9773). steps.ts plans its requests for certificates by these times.
 */
import { hashLane } from '../../lib/lanes.ts';
import type { Certificate, RenewalAdvice } from '../model/cluster/https.ts';

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;

/** The times of a certificate. `storedMs` is when the cluster stored it. */
type Dated = Pick<Certificate, 'fingerprint' | 'notBeforeMs' | 'notAfterMs' | 'storedMs'>;

/**
 * Returns the certificate's lifetime. Some authorities date a certificate back, so only the time since its
 * issue counts.
 */
const lifetimeOf = ({ notBeforeMs, notAfterMs, storedMs }: Dated): number =>
  notAfterMs - Math.min(notAfterMs, Math.max(notBeforeMs, storedMs));

/**
 * Returns when to renew. With advice, that is a random time in the authority's window (RFC 9773, section
 * 4.2), the same for every leader. Otherwise it is when a third of the lifetime is left. The bounds below may
 * move either time.
 */
export function renewalMsOf(stored: Dated, advice: RenewalAdvice | undefined, wallMs: number): number {
  // A time more than an hour in the future was taken from a wrong clock.
  const certificate =
    stored.storedMs > wallMs + HOUR_MS ? { ...stored, storedMs: stored.notBeforeMs } : stored;
  const { fingerprint, notAfterMs, storedMs } = certificate;
  const lifetimeMs = lifetimeOf(certificate);
  // An authority that always advises an immediate renewal, or issues expired certificates, must not cause a
  // loop.
  const earliestMs = storedMs + Math.min(HOUR_MS, lifetimeMs / 3 || HOUR_MS);
  if (advice?.window === undefined) return Math.ceil(Math.max(earliestMs, notAfterMs - lifetimeMs / 3));
  const { startMs, endMs } = advice.window;
  const chosenMs = startMs + ((endMs - startMs) * hashLane(fingerprint)) / 2 ** 32;
  // Advice cannot delay the renewal beyond the time at which a sixth of the lifetime is left.
  return Math.ceil(Math.max(earliestMs, Math.min(chosenMs, notAfterMs - lifetimeMs / 6)));
}

/**
 * Returns the advice with the time to ask again, within the bounds that RFC 9773, section 4.3.2, suggests.
 */
export function adviceOf(
  window: RenewalAdvice['window'],
  retryAfterMs: number | undefined,
  wallMs: number,
): RenewalAdvice {
  return { window, askAgainMs: wallMs + Math.min(DAY_MS, Math.max(MINUTE_MS, retryAfterMs ?? 6 * HOUR_MS)) };
}

/**
 * Returns when the warning begins for a certificate that baton cannot renew: in its last 30 days, or in the
 * last quarter of a short life.
 */
export function warningMsOf({ notBeforeMs, notAfterMs }: Dated): number {
  return notAfterMs - Math.min(30 * DAY_MS, (notAfterMs - notBeforeMs) / 4);
}

/**
 * Returns when baton begins to request certificates of its own for the host names of an uploaded one. That is
 * after two thirds of the warning period, so that the operator has time to upload a replacement first.
 */
export function successorMsOf(uploaded: Dated): number {
  return Math.ceil(uploaded.notAfterMs - (uploaded.notAfterMs - warningMsOf(uploaded)) / 3);
}
