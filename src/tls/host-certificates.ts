/**
 * Signs the certificates of one host's processes. Replicas use it, and so does the agent of a replica host.
 */
import { X509Certificate } from 'node:crypto';
import { DEFAULT_DOMAIN } from '../lib/host-port.ts';
import type { CertifiedHost, HostCertificates, HostIssuer } from '../ports/host-crypto.ts';
import type { Holder } from './authority.ts';
import { fingerprintOf } from './certificate.ts';

/** For forwarded ports and health checks, which a worker does not have. */
const LOOPBACK = ['127.0.0.1', 'localhost'];

export async function certifyHost(
  issuer: HostIssuer,
  { address, publicAddress, number, publicKeys }: CertifiedHost,
  nowMs: number = Date.now(),
): Promise<HostCertificates> {
  const { certify } = await import('./authority.ts');
  // A certificate stores whole seconds.
  const validity = { fromMs: nowMs - (nowMs % 1_000), lifetimeMs: issuer.lifetimeMs };
  const expiresMs = validity.fromMs + validity.lifetimeMs;
  // A process refuses to load a chain with an expired certificate.
  const cross = issuer.crossCertificates.filter(
    (pem) => Date.parse(new X509Certificate(pem).validTo) > expiresMs,
  );
  const chain = async (
    key: string,
    prefix: string,
    role: Holder['role'],
    names: readonly string[],
  ): Promise<string> => {
    if (key === '') return '';
    const holder = { id: `${prefix}${number}`, role, hosts: [...new Set([address, ...names])] };
    return [await certify(issuer, holder, key, validity), ...cross].join('');
  };
  const outside = publicAddress === undefined ? [] : [publicAddress];
  const callerNames = [`*.${DEFAULT_DOMAIN}`, ...outside, ...issuer.callerNames, ...LOOPBACK];
  const apiNames = [...outside, ...issuer.apiNames, ...LOOPBACK];
  const chains = {
    nats: await chain(publicKeys.nats, 'n', 'nats', LOOPBACK),
    controlPlane: await chain(publicKeys.controlPlane, 'r', 'replica', apiNames),
    dataPlane: await chain(publicKeys.dataPlane, 'dp', 'data-plane', callerNames),
    worker: await chain(publicKeys.worker, 'w', 'worker', []),
  };
  return { chains, expiresMs, issuer: fingerprintOf(new X509Certificate(issuer.cert)) };
}
