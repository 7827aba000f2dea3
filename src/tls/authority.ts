/**
 * A private certificate authority. Keys are ECDSA on P-256, which every client of TLS 1.2 and later supports.
 * The library takes long to load, so import this module only when a certificate is needed.
 */
// oxlint-disable-next-line import/no-unassigned-import -- @peculiar/x509 needs it to be loaded first
import 'reflect-metadata';
import { createPrivateKey, createPublicKey, KeyObject, webcrypto } from 'node:crypto';
import { isIP } from 'node:net';
import * as x509 from '@peculiar/x509';

/** As PEM. */
export interface Issued {
  readonly cert: string;
  readonly key: string;
}

export interface Holder {
  readonly id: string;
  readonly role: 'nats' | 'replica' | 'data-plane' | 'worker' | 'client';
  /** Names and addresses under which it is called; none: it is a client only. */
  readonly hosts: readonly string[];
}

export interface Validity {
  readonly fromMs: number;
  readonly lifetimeMs: number;
}

const ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
const DAY_MS = 86_400_000;
const AUTHORITY_MS = 3_650 * DAY_MS;
const HOLDER_MS = 365 * DAY_MS;

const newKeys = (): Promise<webcrypto.CryptoKeyPair> =>
  webcrypto.subtle.generateKey(ALGORITHM, true, ['sign', 'verify']);

/**
 * It begins a day earlier, for hosts whose clocks are behind. A short one begins only one lifetime earlier:
 * its last quarter, in which `endsSoon` holds, then starts after its renewal.
 */
function dates({ fromMs, lifetimeMs }: Validity): { readonly notBefore: Date; readonly notAfter: Date } {
  return {
    notBefore: new Date(fromMs - Math.min(DAY_MS, lifetimeMs)),
    notAfter: new Date(fromMs + lifetimeMs),
  };
}

const pemOf = (certificate: x509.X509Certificate): string => `${certificate.toString('pem')}\n`;

const privatePem = (key: webcrypto.CryptoKey): string =>
  KeyObject.from(key).export({ type: 'pkcs8', format: 'pem' });

function signingKeyOf({ key }: Pick<Issued, 'key'>): Promise<webcrypto.CryptoKey> {
  const der = createPrivateKey(key).export({ type: 'pkcs8', format: 'der' });
  return webcrypto.subtle.importKey('pkcs8', der, ALGORITHM, false, ['sign']);
}

/**
 * Without a path length: Go counts a cross-certificate against it, although RFC 5280 (section 4.2.1.9)
 * exempts self-issued ones.
 */
async function authorityExtensions(key: webcrypto.CryptoKey | x509.PublicKey): Promise<x509.Extension[]> {
  return [
    new x509.BasicConstraintsExtension(true, undefined, true),
    new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign, true),
    await x509.SubjectKeyIdentifierExtension.create(key),
  ];
}

async function selfSigned(name: x509.X509CertificateCreateParamsName, fromMs: number): Promise<Issued> {
  const keys = await newKeys();
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    name,
    ...dates({ fromMs, lifetimeMs: AUTHORITY_MS }),
    signingAlgorithm: ALGORITHM,
    keys,
    extensions: await authorityExtensions(keys.publicKey),
  });
  return { cert: pemOf(certificate), key: privatePem(keys.privateKey) };
}

export function newAuthority(name: string, fromMs: number = Date.now()): Promise<Issued> {
  return selfSigned([{ O: ['baton'] }, { CN: [name] }], fromMs);
}

/**
 * A new authority, and a cross-certificate by which clients that trust only `old` accept it. Both have the
 * old name, so the cross-certificate is self-issued and passes a path length of 0, which authorities of
 * earlier releases have.
 */
export async function successorOf(old: Issued, fromMs: number): Promise<Issued & { readonly cross: string }> {
  const issuer = new x509.X509Certificate(old.cert);
  const successor = await selfSigned(issuer.subjectName, fromMs);
  const { publicKey, notBefore, notAfter } = new x509.X509Certificate(successor.cert);
  const cross = await x509.X509CertificateGenerator.create({
    subject: issuer.subjectName,
    issuer: issuer.subjectName,
    notBefore,
    notAfter,
    signingAlgorithm: ALGORITHM,
    publicKey,
    signingKey: await signingKeyOf(old),
    extensions: [
      ...(await authorityExtensions(publicKey)),
      await x509.AuthorityKeyIdentifierExtension.create(issuer.publicKey),
    ],
  });
  return { cross: pemOf(cross), ...successor };
}

interface Signer {
  readonly name: x509.Name;
  readonly key: webcrypto.CryptoKey;
  readonly identifier: x509.Extension;
}

/** A cache: parsing an authority takes about as long as signing. */
let lastSigner: { readonly authority: Issued; readonly signer: Signer } | undefined;

async function signerOf(authority: Issued): Promise<Signer> {
  if (lastSigner?.authority.cert === authority.cert && lastSigner.authority.key === authority.key)
    return lastSigner.signer;
  const { subjectName, publicKey } = new x509.X509Certificate(authority.cert);
  const identifier = await x509.AuthorityKeyIdentifierExtension.create(publicKey);
  const signer = { name: subjectName, key: await signingKeyOf(authority), identifier };
  lastSigner = { authority, signer };
  return signer;
}

/** A certificate for a key that its holder has made. @param publicKey PEM */
export async function certify(
  authority: Issued,
  { id, role, hosts }: Holder,
  publicKey: string,
  validity: Validity,
): Promise<string> {
  const signer = await signerOf(authority);
  const key = new x509.PublicKey(publicKey);
  const { clientAuth, serverAuth } = x509.ExtendedKeyUsage;
  const names = hosts.map((value): x509.JsonGeneralName => ({
    type: isIP(value) === 0 ? 'dns' : 'ip',
    value,
  }));
  const certificate = await x509.X509CertificateGenerator.create({
    subject: [{ OU: [role] }, { CN: [id] }],
    issuer: signer.name,
    ...dates(validity),
    signingAlgorithm: ALGORITHM,
    publicKey: key,
    signingKey: signer.key,
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension(names.length === 0 ? [clientAuth] : [clientAuth, serverAuth]),
      ...(names.length === 0 ? [] : [new x509.SubjectAlternativeNameExtension(names)]),
      await x509.SubjectKeyIdentifierExtension.create(key),
      signer.identifier,
    ],
  });
  return pemOf(certificate);
}

/** A new key with its certificate. */
export async function issue(authority: Issued, holder: Holder, fromMs: number = Date.now()): Promise<Issued> {
  const keys = await newKeys();
  const publicKey = KeyObject.from(keys.publicKey).export({ type: 'spki', format: 'pem' });
  const cert = await certify(authority, holder, publicKey, { fromMs, lifetimeMs: HOLDER_MS });
  return { cert, key: privatePem(keys.privateKey) };
}

/** A request to another authority (RFC 2986), as DER. @param key P-256, as PEM */
export async function requestFor(host: string, key: string): Promise<Buffer> {
  const spki = createPublicKey(key).export({ type: 'spki', format: 'der' });
  const request = await x509.Pkcs10CertificateRequestGenerator.create({
    keys: {
      privateKey: await signingKeyOf({ key }),
      publicKey: await webcrypto.subtle.importKey('spki', spki, ALGORITHM, true, ['verify']),
    },
    signingAlgorithm: ALGORITHM,
    extensions: [new x509.SubjectAlternativeNameExtension([{ type: 'dns', value: host }])],
  });
  return Buffer.from(request.rawData);
}
