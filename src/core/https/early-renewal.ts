/**
 * The decision for `baton cert renew`. An order is a request to the certificate authority for a host name's
 * certificate. This file makes the next order due, and leaves the present certificate in service. steps.ts
 * then plans the order like any other.
 */
import { BatonError } from '../../lib/errors.ts';
import type { HttpsEdit } from '../model/cluster/https.ts';
import { Steps, type Facts } from './steps.ts';

/**
 * Returns the edit of the replicated state that requests the renewal. It ends the host's wait after a failed
 * order, but not a wait for a rate limit.
 * @throws BatonError if baton does not obtain this host's certificates, for example because they are uploaded
 */
export function earlyRenewal(facts: Facts, host: string): HttpsEdit {
  const { table, wallMs } = facts;
  const served = table.certificates.find(host, wallMs);
  if (served?.isUploaded === true && served.notAfterMs > wallMs)
    throw new BatonError(
      'conflict',
      `callers of ${host} get an uploaded certificate, which baton cannot renew`,
      {
        hint: 'replace it with baton cert set',
      },
    );
  const wanted = facts.wanted.get(host);
  if (wanted === undefined)
    throw new BatonError('not-found', `no route needs a certificate for ${host}`, {
      hint: 'run baton cert list for the names',
    });
  const step = new Steps(facts).of(wanted);
  if (step.kind === 'wait' && step.cause === 'upload')
    throw new BatonError('conflict', `cannot renew ${host}: ${step.reason}`);
  const order = table.orders.get(host);
  const backoff = order?.backoff?.isRateLimit === true ? order.backoff : undefined;
  return { orders: [{ ...order, host, backoff, isRequested: true }] };
}
