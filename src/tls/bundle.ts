/**
 * Reads a server's certificate and key from PEM text as people have it: in one file or two, in any order,
 * with other text in between.
 */
import { createHash, createPrivateKey, X509Certificate, type KeyObject } from 'node:crypto';
import { createSecureContext } from 'node:tls';
import { BatonError, explain } from '../lib/errors.ts';
import { limits } from '../lib/limits.ts';
import { dateProblem, nameOf } from './certificate.ts';

export interface Bundle {
  /** PEM, from the server's certificate towards its root. */
  readonly chain: string;
  /** PKCS #8. */
  readonly key: string;
  readonly fingerprint: string;
  readonly names: readonly string[];
  readonly issuer: string;
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
  readonly renewalId: string;
}

const FINGERPRINT_CHARS = 16;
const ISSUER_CHARS = 80;
/** Browsers accept no others. */
const CURVES: ReadonlySet<string> = new Set(['prime256v1', 'secp384r1', 'secp521r1']);
const MIN_RSA_BITS = 2_048;
const HOST = /^(?:\*\.)?(?:[a-z0-9_-]{1,63}\.)*[a-z0-9_-]{1,63}$/;
const SERVER_AUTH = '1.3.6.1.5.5.7.3.1';

const invalid = (path: 'cert' | 'key', problem: string, hint: string): BatonError =>
  new BatonError('invalid-argument', `${path}: ${problem}`, { fields: { path }, hint });

/** The blocks whose label ends in this text, without indentation and carriage returns. */
function blocksOf(text: string, label: string): string[] {
  const blocks = text.split(/(?=-----BEGIN )/).flatMap((part) => {
    const name = /^-----BEGIN ([A-Z0-9 ]{1,40})-----/.exec(part)?.[1];
    const footer = `-----END ${name}-----`;
    if (name?.endsWith(label) !== true) return [];
    return [part.includes(footer) ? part.slice(0, part.indexOf(footer) + footer.length) : part];
  });
  const trimmed = (block: string): string[] => block.split(/\r\n?|\n/).map((line) => line.trim());
  return [...new Set(blocks.map((block) => `${trimmed(block).join('\n')}\n`))];
}

function keyIn(text: string): KeyObject {
  const [block, second] = blocksOf(text, 'PRIVATE KEY');
  if (block === undefined)
    throw invalid('key', 'no private key in PEM format', 'pass the key file with --key');
  if (second !== undefined)
    throw invalid('key', 'more than one private key', 'pass only the key of this certificate');
  if (/BEGIN ENCRYPTED|Proc-Type: 4,ENCRYPTED/.test(block))
    throw invalid('key', 'the private key is encrypted', 'decrypt it: openssl pkey -in FILE -out plain.key');
  let key: KeyObject;
  try {
    key = createPrivateKey(block);
  } catch {
    throw invalid('key', 'the private key is damaged', 'pass an RSA or EC key in PKCS #1, SEC 1 or PKCS #8');
  }
  const { modulusLength = 0, namedCurve = '' } = key.asymmetricKeyDetails ?? {};
  if (CURVES.has(namedCurve) || (key.asymmetricKeyType === 'rsa' && modulusLength >= MIN_RSA_BITS))
    return key;
  throw invalid(
    'key',
    'browsers do not accept this type of key',
    `use RSA with at least ${MIN_RSA_BITS} bits, P-256 or P-384`,
  );
}

function certificatesOf(text: string): X509Certificate[] {
  const blocks = blocksOf(text, 'CERTIFICATE');
  if (blocks.length === 0)
    throw invalid(
      'cert',
      'no certificate in PEM format',
      'convert a DER file with openssl x509 -inform der, or a .pfx file with openssl pkcs12 -nodes',
    );
  if (blocks.join('').length > limits.chainBytes)
    throw new BatonError(
      'too-large',
      `cert: the chain is over the limit of ${limits.chainBytes / 1_024} KiB`,
      {
        fields: { path: 'cert' },
        hint: 'pass only the certificate and its intermediate certificates',
      },
    );
  try {
    return blocks.map((block) => new X509Certificate(block));
  } catch {
    throw invalid('cert', 'a certificate is damaged', 'copy the whole file again');
  }
}

const byExpiry = (a: X509Certificate, b: X509Certificate): number =>
  Date.parse(b.validTo) - Date.parse(a.validTo);

/** Certificates that are no part of the chain are left out. */
function chainFrom(leaf: X509Certificate, all: readonly X509Certificate[]): X509Certificate[] {
  const chain = [leaf];
  for (let last = leaf; last.subject !== last.issuer;) {
    const child = last;
    const issuer = all.find(
      (one) => !chain.includes(one) && one.subject === child.issuer && child.verify(one.publicKey),
    );
    if (issuer === undefined) break;
    chain.push((last = issuer));
  }
  return chain;
}

function hostsIn(leaf: X509Certificate): string[] {
  // Node quotes a name that has a comma or another special character, and escapes the comma.
  const listed = (leaf.subjectAltName ?? '').split(', ').flatMap((one) => /^DNS:(.*)$/.exec(one)?.[1] ?? []);
  return [...new Set(listed.map((name) => name.toLowerCase()))].filter((name) => HOST.test(name));
}

function namesOf(leaf: X509Certificate): string[] {
  const names = hostsIn(leaf);
  if (names.length > 0) return names;
  throw invalid(
    'cert',
    `${nameOf(leaf)} has no DNS name`,
    'browsers ignore the common name; issue it with a subjectAltName',
  );
}

/** The extension 2.5.29.35 in DER, up to the length of its key identifier (RFC 5280, section 4.2.1.1). */
const AUTHORITY_KEY = /^(?:..)*?0603551d2304(?:81)?..30(?:81)?..80(..)(.*)$/;

function renewalIdOf({ raw, serialNumber }: X509Certificate): string {
  const [, length, rest] = AUTHORITY_KEY.exec(raw.toString('hex')) ?? [];
  if (length === undefined || rest === undefined) return '';
  const even = serialNumber.padStart(2 * Math.ceil(serialNumber.length / 2), '0');
  // A DER integer with its first bit set would be negative.
  const serial = /^[89A-F]/i.test(even) ? `00${even}` : even;
  const parts = [rest.slice(0, 2 * Number.parseInt(length, 16)), serial];
  return parts.map((hex) => Buffer.from(hex, 'hex').toString('base64url')).join('.');
}

/**
 * @param keyText empty: the key is in `certText`
 * @param dates `valid`: refuses a certificate that has expired, or is not valid yet
 * @throws BatonError `invalid-argument` or `too-large`, which quotes no part of the key
 */
export function readBundle(certText: string, keyText: string, dates: 'valid' | 'any'): Bundle {
  const all = certificatesOf(certText).sort(byExpiry);
  const privateKey = keyIn(keyText || certText);
  const leaf = all.find((one) => one.checkPrivateKey(privateKey));
  if (leaf === undefined)
    throw invalid(
      'key',
      'the private key does not match the certificate',
      'pass the key with which this certificate was requested',
    );
  const names = namesOf(leaf);
  const problem = dates === 'valid' ? dateProblem(leaf) : undefined;
  if (problem !== undefined) throw invalid('cert', problem, 'pass a certificate that is valid now');
  if ((leaf.keyUsage as string[] | undefined)?.includes(SERVER_AUTH) === false)
    throw invalid(
      'cert',
      `${nameOf(leaf)} is not for servers`,
      'issue it with the extended key usage serverAuth',
    );
  const chain = chainFrom(leaf, all).join('');
  const key = privateKey.export({ type: 'pkcs8', format: 'pem' });
  try {
    createSecureContext({ cert: chain, key });
  } catch (error) {
    throw invalid(
      'cert',
      `TLS cannot use it: ${explain(error)}`,
      'issue it with SHA-256 and a current key type',
    );
  }
  const issuer = /^CN=(.*)$/m.exec(leaf.issuer)?.[1] ?? /^O=(.*)$/m.exec(leaf.issuer)?.[1] ?? '';
  return {
    chain,
    key,
    fingerprint: createHash('sha256').update(chain).digest('hex').slice(0, FINGERPRINT_CHARS),
    names,
    issuer: issuer.slice(0, ISSUER_CHARS),
    notBeforeMs: Date.parse(leaf.validFrom),
    notAfterMs: Date.parse(leaf.validTo),
    renewalId: renewalIdOf(leaf),
  };
}

/** For text that is not validated yet. Empty: it has no certificate for a host. */
export function firstNameIn(certText: string): string {
  try {
    return certificatesOf(certText).flatMap(hostsIn)[0] ?? '';
  } catch {
    return '';
  }
}
