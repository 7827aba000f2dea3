/**
 * Faults of an uploaded chain for which some clients reject it. They are no errors: clients of a private
 * authority may have the rest.
 */
import { X509Certificate } from 'node:crypto';
import { rootCertificates } from 'node:tls';
import { dateProblem } from './certificate.ts';

const certificatesOf = (chain: string): string[] => chain.split(/(?=-----BEGIN )/);
const isSelfIssued = ({ subject, issuer }: X509Certificate): boolean => subject === issuer;

let publicRoots: readonly X509Certificate[] | undefined;

/** The chain is only the server's certificate, and neither that itself nor a public root has signed it. */
export function lacksIssuer(chain: string): boolean {
  if (certificatesOf(chain).length > 1) return false;
  const leaf = new X509Certificate(chain);
  if (isSelfIssued(leaf)) return false;
  publicRoots ??= rootCertificates.map((pem) => new X509Certificate(pem));
  return !publicRoots.some((root) => leaf.checkIssued(root) && leaf.verify(root.publicKey));
}

export const LACKS_ISSUER: string =
  'the chain lacks the certificate of its issuer, so callers reject it unless they trust that issuer directly; upload it with its intermediate certificates, as in fullchain.pem';

/** @param chain as `readBundle` returns it */
export function chainWarnings(chain: string): string[] {
  if (lacksIssuer(chain)) return [LACKS_ISSUER];
  const issuers = certificatesOf(chain)
    .slice(1)
    .map((pem) => new X509Certificate(pem));
  // Clients use their own copy of a root.
  const problems = issuers.flatMap((one) => (isSelfIssued(one) ? [] : (dateProblem(one) ?? [])));
  return problems.map((problem) => `in the chain, ${problem}; get the current chain from the issuer`);
}
