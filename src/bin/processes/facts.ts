/** The version of this process, and the certificates that it uses now. */
import type { X509Certificate } from 'node:crypto';
import type {
  CertificateExpiry,
  CertificateKind,
  ProcessFacts,
} from '../../core/model/messages/process-info.ts';
import { commonNameOf, dateProblem, warnMsOf } from '../../tls/certificate.ts';
import type { Identity } from '../../tls/identity.ts';
import { batonVersion } from '../version.ts';

type Source = () => readonly X509Certificate[];

export interface FactSources {
  readonly identity?: Pick<Identity, 'chain'> | undefined;
  readonly callers?: Source | undefined;
  readonly nats?: Source | undefined;
  readonly condition?: ProcessFacts['condition'];
}

const hasExpired = ({ validTo }: X509Certificate): boolean => Date.now() > Date.parse(validTo);

function expiryOf(kind: CertificateKind, certificate: X509Certificate): CertificateExpiry {
  return {
    kind,
    subject: commonNameOf(certificate),
    expiresMs: Date.parse(certificate.validTo),
    warnMs: warnMsOf(certificate),
  };
}

export function processFacts({ identity, callers, nats, condition }: FactSources = {}): ProcessFacts {
  return {
    version: batonVersion(),
    condition,
    certificates: () => [
      ...(identity?.chain ?? []).map((one, i) => expiryOf(i === 0 ? 'process' : 'authority', one)),
      ...(callers?.() ?? []).map((one) => expiryOf('caller', one)),
      ...(nats?.() ?? []).map((one) => expiryOf('nats', one)),
    ],
    expiryProblem() {
      const forCallers = callers?.() ?? [];
      // All data planes have the same certificates for callers: one expired host name must not take the
      // others out of service.
      const expired =
        identity?.chain.find(hasExpired) ?? (forCallers.every(hasExpired) ? forCallers[0] : undefined);
      return expired && dateProblem(expired);
    },
  };
}

const LOOK_MS = 1_000;

/** Calls back when a certificate expires, and when it has been renewed. @returns a function that stops it */
export function watchExpiry(facts: ProcessFacts, onChange: (isValid: boolean) => void): () => void {
  let wasValid = true;
  const timer = setInterval(() => {
    const isValid = facts.expiryProblem() === undefined;
    if (isValid !== wasValid) onChange(isValid);
    wasValid = isValid;
  }, LOOK_MS).unref();
  return () => clearInterval(timer);
}
