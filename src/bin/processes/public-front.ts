/** The adapters behind a data plane's ports 443 and 80. */
import { join } from 'node:path';
import { secretOpener } from '../../adapters/secret-crypto/secret-crypto.ts';
import { FileTable } from '../../adapters/table-file/file.ts';
import { CertificateIndex } from '../../core/model/cluster/certificate-index.ts';
import type { ServedCertificate } from '../../core/model/cluster/https.ts';
import { listenProblem } from '../../os/port-owner.ts';
import type { PublicFront } from '../../ports/public-front.ts';
import { SocketFront, type FrontOptions } from '../../proxy/server/front.ts';
import { PublicCertificates } from '../../proxy/server/public-tls.ts';
import type { Certificates } from '../../proxy/server/tls.ts';

/** @param files the certificates of `caller.tls` */
export function publicFrontOf(
  stateDir: string,
  files: Certificates | undefined,
  options: Partial<FrontOptions>,
): PublicFront {
  const certificates = new CertificateIndex<ServedCertificate>();
  const publicCertificates = new PublicCertificates(certificates, files);
  return {
    https: new SocketFront({ ...options, publicCertificates }),
    http: new SocketFront(options),
    certificates,
    prepare: (certificate) => publicCertificates.contextOf(certificate) !== undefined,
    opener: secretOpener(),
    file: FileTable.synced(join(stateDir, 'certificates')),
    explain: (port, error) =>
      listenProblem(port, ((error as Error).cause as NodeJS.ErrnoException | undefined)?.code ?? ''),
  };
}
