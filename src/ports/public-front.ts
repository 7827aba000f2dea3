/** A data plane's listeners for browsers, and the certificates of the one for HTTPS. */
import type { CertificateIndex } from '../core/model/cluster/certificate-index.ts';
import type { ServedCertificate } from '../core/model/cluster/https.ts';
import type { HttpFront } from './http-front.ts';
import type { SecretOpener } from './secret-crypto.ts';
import type { TableFile } from './table-file.ts';

export interface PublicFront {
  readonly https: HttpFront;
  readonly http: HttpFront;
  /** The data plane fills it, and `https` reads it in each handshake. */
  readonly certificates: CertificateIndex<ServedCertificate>;
  /** Parses a certificate ahead of its first handshake. @returns false if it is damaged */
  prepare(certificate: ServedCertificate): boolean;
  readonly opener: SecretOpener;
  /** Holds private keys, so only the data plane's user may read it. */
  readonly file: TableFile;
  /** Follows "port 443". @param error of a failed `listen` */
  explain(port: number, error: unknown): string;
}
