/**
 * Fetches a cluster's certificate authority from a replica that is not trusted yet, for `baton login` and for
 * a host that joins. The replica offers its authorities over a special TLS protocol (grpc-tls.ts). A second
 * handshake then checks that the chosen one verifies the replica. Nothing is sent but the handshakes.
 */
import type { X509Certificate } from 'node:crypto';
import { on, once } from 'node:events';
import { BatonError, explain } from '../../lib/errors.ts';
import { hostAndPort } from '../../lib/host-port.ts';
import { limits } from '../../lib/limits.ts';
import { fingerprintOf, roleOf } from '../../tls/certificate.ts';
import { connectTo } from '../../tls/connect.ts';
import { certificatesIn } from '../../tls/files.ts';
import { beginTls, isCertificateError, serverNameOf, Trust } from '../../tls/trust.ts';
import { AUTHORITY_PROTOCOL, certificateRefused, isPlainServer } from '../grpc-tls.ts';

const TIMEOUT_MS = 10_000;

export interface Authority {
  readonly pem: string;
  /** `sha256:` and the hexadecimal SHA-256 of the certificate. */
  readonly fingerprint: string;
}

/**
 * Returns the authority that has this fingerprint, after a handshake has shown that it verifies the server's
 * certificate.
 * @param server HOST:PORT of a replica's gRPC API
 * @param fingerprint if it is undefined, any authority that verifies the server is returned, and a person
 * must confirm it
 * @throws BatonError `unauthorized` for another authority or host name; `unavailable`; `unsupported` if the
 * server has no TLS
 */
export async function fetchAuthority(server: string, fingerprint: string | undefined): Promise<Authority> {
  const offered = await offeredBy(server).catch((cause: unknown) => {
    throw failureAt(server, cause);
  });
  const candidates = offered
    .map((one): Authority => ({ pem: one.toString(), fingerprint: fingerprintOf(one) }))
    .filter((one) => fingerprint === undefined || one.fingerprint === fingerprint);
  let refusal = new BatonError('unauthorized', `${server} has another authority than ${fingerprint}`, {
    fields: { reason: 'wrong-authority' },
    hint: 'check the address; if the cluster’s authority was replaced, ask for the new fingerprint',
  });
  for (const candidate of candidates) {
    try {
      await verify(server, candidate.pem);
      return candidate;
    } catch (cause) {
      if (!isCertificateError(cause)) throw failureAt(server, cause);
      refusal = new BatonError('unauthorized', cause.message, {
        hint: 'use the address of a replica; with a CA of your own, one that is in its certificate',
      });
    }
  }
  throw refusal;
}

/** Downloads the authorities that the server offers, without verifying the server. */
async function offeredBy(server: string): Promise<X509Certificate[]> {
  const { host, port } = hostAndPort(server);
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  const socket = beginTls(connectTo({ host, port }), {
    host,
    servername: serverNameOf(host),
    rejectUnauthorized: false,
    ALPNProtocols: [AUTHORITY_PROTOCOL, 'h2'],
  });
  try {
    await once(socket, 'secureConnect', { signal });
    // A replica that requires client certificates does not offer its authority.
    if (socket.alpnProtocol === 'h2' && !isOtherProcess(socket.getPeerX509Certificate()))
      throw certificateRefused(`${server} requires a client certificate`);
    let pem = '';
    if (socket.alpnProtocol === AUTHORITY_PROTOCOL)
      for await (const [bytes] of on(socket, 'data', { signal, close: ['end'] })) {
        pem += String(bytes);
        if (pem.length > limits.authorityBytes) break;
      }
    const offered = certificatesIn(pem);
    if (offered.length === 0) throw new Error('it is not the gRPC port of a replica');
    return offered;
  } finally {
    socket.on('error', () => undefined).destroy();
  }
}

/**
 * Whether the certificate is that of a data plane or worker. These serve HTTP/2 too, and their address is
 * easily mistaken for the API's.
 */
function isOtherProcess(certificate: X509Certificate | undefined): boolean {
  const role = certificate && roleOf(certificate);
  return role === 'data-plane' || role === 'worker';
}

/** Makes a handshake that trusts only this authority, and throws if the server's certificate fails it. */
async function verify(server: string, authority: string): Promise<void> {
  const { host, port } = hostAndPort(server);
  const socket = new Trust(authority).secure(connectTo({ host, port }), host, {
    ALPNProtocols: [AUTHORITY_PROTOCOL],
  });
  try {
    await once(socket, 'secureConnect', { signal: AbortSignal.timeout(TIMEOUT_MS) });
  } finally {
    socket.on('error', () => undefined).destroy();
  }
}

function failureAt(server: string, cause: unknown): BatonError {
  if (cause instanceof BatonError) return cause;
  if (isPlainServer(cause)) return new BatonError('unsupported', `${server} does not use TLS`);
  const { name, code = '' } = cause as NodeJS.ErrnoException;
  const why =
    name === 'AbortError'
      ? `no response in ${TIMEOUT_MS / 1_000} s`
      : code.startsWith('ERR_SSL_')
        ? 'it is not the gRPC port of a replica'
        : explain(cause) || code;
  return new BatonError('unavailable', `cannot connect to ${server}: ${why}`, {
    hint: 'check the address and the firewall; the default port is 7100',
  });
}
