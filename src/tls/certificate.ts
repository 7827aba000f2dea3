/** What is wrong with a certificate, in one line that names it and gives the date. */
import { createHash, type KeyObject, type X509Certificate } from 'node:crypto';

const NAME_CHARACTERS = 80;

/**
 * The first attribute of this type in a subject or an issuer, which Node gives one to a line; it gives no
 * text if there is none.
 */
function attribute(name: string | undefined, type: 'CN' | 'OU' | 'O'): string | undefined {
  return new RegExp(`^${type}=(.*)$`, 'm').exec(name ?? '')?.[1];
}

/** A stranger chooses the name, so it is quoted and cut. */
const quoted = (name: string): string =>
  JSON.stringify((attribute(name, 'CN') ?? '').slice(0, NAME_CHARACTERS));

export const commonNameOf = ({ subject }: X509Certificate): string =>
  (attribute(subject, 'CN') ?? '').slice(0, NAME_CHARACTERS);

/** Public authorities may leave out the common name. */
export function nameOf({ subject, subjectAltName = '' }: X509Certificate): string {
  const host = /^DNS:([^,]*)/.exec(subjectAltName)?.[1] ?? '';
  return `the certificate ${quoted(attribute(subject, 'CN') === undefined ? `CN=${host}` : subject)}`;
}

const sha256 = (bytes: Buffer): string => createHash('sha256').update(bytes).digest('hex');

/** Identifies an authority in `baton login` and in join tokens. */
export const fingerprintOf = ({ raw }: X509Certificate): string => `sha256:${sha256(raw)}`;

/** Identifies a public key in `tls.peers`, and in `pinned_certs` of NATS. */
export const keyHashOf = (key: KeyObject): string => sha256(key.export({ type: 'spki', format: 'der' }));

/** The kind of process that holds it, such as `replica`. */
export const roleOf = ({ subject }: X509Certificate): string | undefined => attribute(subject, 'OU');

/** baton has created it for one cluster. An operator's own authority may sign for anything. */
export const isBatonAuthority = ({ subject, issuer }: X509Certificate): boolean =>
  subject === issuer && attribute(subject, 'O') === 'baton';

/** The code of the error for a certificate of the cluster that has another role. */
export const WRONG_ROLE = 'ERR_BATON_WRONG_ROLE';

/** @param role the kind of process that must hold it; undefined: any */
export function roleProblem(certificate: X509Certificate, role: string | undefined): string | undefined {
  if (role === undefined || roleOf(certificate) === role) return undefined;
  return `${datedName(certificate)} does not have OU=${role}`;
}

/** `2031-05-17 09:30 UTC` */
export function dateOf(time: string): string {
  const ms = Date.parse(time);
  if (Number.isNaN(ms)) return 'an unknown date';
  return `${new Date(ms).toISOString().slice(0, 16).replace('T', ' ')} UTC`;
}

/** Undefined: it is valid now. */
export function dateProblem(certificate: X509Certificate): string | undefined {
  const { validFrom, validTo } = certificate;
  if (Date.now() > Date.parse(validTo)) return `${nameOf(certificate)} expired on ${dateOf(validTo)}`;
  if (Date.now() < Date.parse(validFrom))
    return `${nameOf(certificate)} is not valid before ${dateOf(validFrom)}`;
  return undefined;
}

/** From then on it is warned of and renewed: the last 30 days, or the last quarter of a short life. */
export function warnMsOf({ validFrom, validTo }: X509Certificate): number {
  const endMs = Date.parse(validTo);
  return endMs - Math.min(30 * 86_400_000, (endMs - Date.parse(validFrom)) / 4);
}

export const endsSoon = (certificate: X509Certificate): boolean => Date.now() > warnMsOf(certificate);

export const datedName = (certificate: X509Certificate): string =>
  `${nameOf(certificate)}, valid until ${dateOf(certificate.validTo)},`;

export const fromAnotherAuthority = (certificate: X509Certificate): string =>
  `${datedName(certificate)} was issued by an untrusted CA, ${quoted(certificate.issuer)}`;

/** @param code why it was not verified (https://nodejs.org/api/tls.html#x509-certificate-error-codes) */
export function verificationProblem(certificate: X509Certificate, code: string): string {
  if (/ISSUER|SELF_SIGNED|SIGNATURE/.test(code)) return fromAnotherAuthority(certificate);
  if (code === WRONG_ROLE) return `${datedName(certificate)} has the role ${roleOf(certificate)}`;
  const why =
    code === 'ERR_TLS_CERT_ALTNAME_INVALID'
      ? `is for other hosts (${certificate.subjectAltName ?? 'none'})`
      : `is not accepted (${code})`;
  return dateProblem(certificate) ?? `${datedName(certificate)} ${why}`;
}
