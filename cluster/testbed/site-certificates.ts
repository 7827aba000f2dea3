/** Thousands of certificates to upload, each for another host. */
import { createPrivateKey, generateKeyPairSync, sign, X509Certificate, type KeyObject } from 'node:crypto';
import { certify, newAuthority } from '../../src/tls/authority.ts';

/** All as PEM. */
export interface SiteCertificates {
  readonly ca: string;
  readonly key: string;
  /** For {@link hostOf} that index. */
  readonly chainOf: (index: number) => string;
}

const DAY_MS = 86_400_000;

export const hostOf = (index: number): string => `site-${`${index}`.padStart(5, '0')}.example.com`;

/**
 * From the end of the signed part to the signature: its algorithm, and the header of its bit string (RFC
 * 5280, section 4.1).
 */
const SIGNATURE_HEADER_BYTES = 15;

/**
 * The certificate of the first host, signed again for another. Issuing each one would take minutes.
 * @returns PEM
 */
function copyFor(index: number, first: Buffer, signer: KeyObject): string {
  const der = Buffer.from(first);
  der.write(hostOf(index), der.indexOf(hostOf(0)));
  const signed = der.subarray(4, 8 + der.readUInt16BE(6));
  const signature = der.subarray(4 + signed.length + SIGNATURE_HEADER_BYTES);
  // The length of an ECDSA signature varies.
  let next: Buffer;
  do next = sign('sha256', signed, signer);
  while (next.length !== signature.length);
  next.copy(signature);
  return `-----BEGIN CERTIFICATE-----\n${der.toString('base64').replaceAll(/.{1,64}/g, '$&\n')}-----END CERTIFICATE-----\n`;
}

export async function siteCertificates(): Promise<SiteCertificates> {
  const authority = await newAuthority('sites');
  // A data plane parses each key anew, so one key serves for all.
  const { publicKey, privateKey: key } = generateKeyPairSync('ec', {
    namedCurve: 'P-256',
    publicKeyEncoding: { type: 'spki', format: 'pem' },
    privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
  });
  const holder = { id: 'site', role: 'data-plane', hosts: [hostOf(0)] } as const;
  const first = await certify(authority, holder, publicKey, { fromMs: Date.now(), lifetimeMs: DAY_MS });
  const [{ raw }, signer] = [new X509Certificate(first), createPrivateKey(authority.key)];
  return { ca: authority.cert, key, chainOf: (index) => copyFor(index, raw, signer) + authority.cert };
}
