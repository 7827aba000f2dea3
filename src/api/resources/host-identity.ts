/**
 * Validates the addresses, names and public keys of hosts, and the cluster's certificate authority, for the
 * API calls of `baton host`. The checks are strict, because these values are written into certificates and
 * into nats.conf.
 */
import { createPrivateKey, createPublicKey, X509Certificate, type KeyObject } from 'node:crypto';
import { isIP } from 'node:net';
import { keyHashesOf, type HostKeys, type ProcessKey } from '../../core/model/cluster/host.ts';
import { DEFAULT_DOMAIN, withoutBrackets } from '../../lib/host-port.ts';
import type { AuthorityText, PerProcess } from '../../ports/host-crypto.ts';
import { dateProblem, keyHashOf } from '../../tls/certificate.ts';
import { invalidField } from './invalid.ts';

const LABEL = /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/;
const NAME_CHARS = 253;
/** Matches a last label that makes resolvers read the name as an IPv4 address: 127.1 is 127.0.0.1. */
const NUMBER = /^(\d+|0x[0-9a-f]*)$/;
/**
 * Matches unspecified, multicast and broadcast addresses, the reserved ones from 240.0.0.0, the link-local
 * ones of IPv6, and IPv4 addresses in the form of IPv6. A link-local address of IPv6 works only with the name
 * of an interface, which differs between hosts. One of IPv4 needs none, so hosts on one link may use it.
 */
const NO_HOST = /^(0\.|2(2[4-9]|[3-5]\d)\.|::$|::ffff:|ff[0-9a-f]{2}:|fe[89ab][0-9a-f]:)/;
const PUBLIC_PEM = /^-----BEGIN PUBLIC KEY-----\r?\n[A-Za-z0-9+/=\r\n]{100,200}-----END PUBLIC KEY-----\s*$/;

const quoted = (text: string): string => JSON.stringify(text.slice(0, 80));

function isName(name: string): boolean {
  const labels = name.split('.');
  return (
    name.length <= NAME_CHARS && labels.every((one) => LABEL.test(one)) && !NUMBER.test(labels.at(-1) ?? '')
  );
}

/**
 * Validates a DNS name or IP address, and returns its canonical spelling: lower case, and IPv6 compressed and
 * without brackets.
 * @throws BatonError `invalid-argument`
 */
export function hostAddress(text: string, path: string): string {
  const bare = withoutBrackets(text);
  const invalid = (problem: string): Error =>
    invalidField(
      path,
      `${quoted(text)} ${problem}`,
      'give the host’s DNS name or IP address, without a port',
    );
  if (isIP(bare) !== 0 && !bare.includes('%')) {
    const address = isIP(bare) === 6 ? withoutBrackets(new URL(`http://[${bare}]`).hostname) : bare;
    if (NO_HOST.test(address)) throw invalid('is not the address of one host');
    return address;
  }
  // Only ASCII is accepted, because lower-casing would turn some other letters into ASCII ones.
  const name = /^[ -~]*$/.test(text) ? text.toLowerCase().replace(/\.$/, '') : '';
  if (!isName(name)) throw invalid('is not a DNS name or an IP address');
  if (`.${name}`.endsWith(`.${DEFAULT_DOMAIN}`)) throw invalid('is in the domain of functions');
  return name;
}

/**
 * Validates an optional public address. The result is spread into a host's row, which has no undefined
 * values.
 */
export function publicAddressField(text: string | undefined, path: string): { publicAddress?: string } {
  return text === undefined ? {} : { publicAddress: hostAddress(text, path) };
}

/** Validates an additional name for a certificate, which may begin with `*.`. */
export function certificateName(text: string, path: string): string {
  return text.startsWith('*.') && isIP(text.slice(2)) === 0
    ? `*.${hostAddress(text.slice(2), path)}`
    : hostAddress(text, path);
}

const isP256 = (key: KeyObject): boolean => key.asymmetricKeyDetails?.namedCurve === 'prime256v1';

function attempt<T>(parse: () => T): T | undefined {
  try {
    return parse();
  } catch {
    return undefined;
  }
}

function processKey(pem: string, path: string): ProcessKey {
  // `createPublicKey` would also take a private key or a certificate.
  const parsed = PUBLIC_PEM.test(pem) ? attempt(() => createPublicKey(pem)) : undefined;
  if (parsed === undefined || !isP256(parsed))
    throw invalidField(path, 'not an ECDSA P-256 public key', 'send its SubjectPublicKeyInfo as PEM');
  // One key has several encodings, and each has another hash, so the key is encoded anew.
  const key = createPublicKey({ key: parsed.export({ format: 'jwk' }), format: 'jwk' });
  return { pem: key.export({ type: 'spki', format: 'pem' }), hash: keyHashOf(key) };
}

/**
 * Validates the public keys of a host's processes, which must all differ.
 * @throws BatonError `invalid-argument`
 */
export function hostKeys(given: PerProcess | undefined, isReplica: boolean, path: string): HostKeys {
  const keyOf = (unit: keyof PerProcess): ProcessKey => processKey(given?.[unit] ?? '', `${path}.${unit}`);
  if (!isReplica && (given?.nats || given?.controlPlane))
    throw invalidField(
      path,
      'has keys for a replica',
      'send only dataPlane and worker, or join as a replica',
    );
  const keys = {
    ...(isReplica && { nats: keyOf('nats'), controlPlane: keyOf('controlPlane') }),
    dataPlane: keyOf('dataPlane'),
    worker: keyOf('worker'),
  };
  const hashes = keyHashesOf(keys);
  if (new Set(hashes).size < hashes.length)
    throw invalidField(path, 'two processes have the same key', 'create one key for each process');
  return keys;
}

/**
 * Validates the certificate and the private key of an authority.
 * @throws BatonError `invalid-argument`
 */
export function authorityText(cert: string, key: string): AuthorityText {
  const certificate = attempt(() => new X509Certificate(cert));
  if (
    certificate?.ca !== true ||
    !certificate.verify(certificate.publicKey) ||
    !isP256(certificate.publicKey)
  )
    throw invalidField(
      'authorityCert',
      'not a self-signed authority with an ECDSA P-256 key',
      'use an authority that baton has created',
    );
  const problem = dateProblem(certificate);
  if (problem !== undefined)
    throw invalidField('authorityCert', problem, 'check the clock, or create a new authority');
  if (attempt(() => certificate.checkPrivateKey(createPrivateKey(key))) !== true)
    throw invalidField('authorityKey', 'not the key of the authority', 'send its private key as PEM');
  return { cert: certificate.toString(), key };
}
