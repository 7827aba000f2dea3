/**
 * Chooses the certificate for each TLS handshake on a data plane's public port, for front.ts. It prefers the
 * cluster's certificate for the requested host, and falls back to those from files (tls.ts). The cluster's
 * certificates change while the port is open, and a connection keeps the one that it began with.
 */
import { createSecureContext, type SecureContext, type TlsOptions, type TLSSocket } from 'node:tls';
import type { CertificateIndex } from '../../core/model/cluster/certificate-index.ts';
import type { ServedCertificate } from '../../core/model/cluster/https.ts';
import type { Certificates } from './tls.ts';

export class PublicCertificates {
  readonly #index: CertificateIndex<ServedCertificate>;
  readonly #files: Certificates | undefined;
  /** The parsed form of each certificate that was asked for, or null if it is damaged. */
  readonly #contexts = new WeakMap<ServedCertificate, SecureContext | null>();

  /** @param files the certificates of `caller.tls`, for the hosts that the cluster has no certificate for */
  constructor(index: CertificateIndex<ServedCertificate>, files: Certificates | undefined) {
    this.#index = index;
    this.#files = files;
  }

  /** Returns the parsed certificate, or undefined if it is damaged. */
  contextOf(certificate: ServedCertificate): SecureContext | undefined {
    if (!this.#contexts.has(certificate)) this.#contexts.set(certificate, parsed(certificate));
    return this.#contexts.get(certificate) ?? undefined;
  }

  /**
   * Returns the options of a server without a default certificate. Node would add the chosen one beside the
   * default, and OpenSSL would prefer a default EC certificate to a chosen RSA one. So the handshake for an
   * unknown name fails, and a caller that names no host gets the first file's certificate during ALPN.
   */
  serverOptions(protocols: readonly string[]): TlsOptions {
    const files = this.#files;
    return {
      SNICallback: (name, answer) => {
        const host = name.toLowerCase().replace(/\.$/, '');
        const found = this.#index.find(host, Date.now());
        answer(null, (found && this.contextOf(found)) ?? files?.contextFor(host));
      },
      ALPNCallback(this: TLSSocket, offer) {
        if (!offer.servername && files?.first !== undefined) this.setKeyCert(files.first);
        return protocols.find((protocol) => offer.protocols.includes(protocol));
      },
    };
  }
}

function parsed({ pem }: ServedCertificate): SecureContext | null {
  const text = Buffer.from(pem.buffer, pem.byteOffset, pem.length);
  try {
    return createSecureContext({ cert: text, key: text });
  } catch {
    return null;
  }
}
