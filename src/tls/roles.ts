/**
 * Identifies a server by its role instead of its name. A server has more addresses than its certificate can
 * list: public and private ones, those of NAT, and tunnels. Only an authority that baton created counts,
 * since it signs for one cluster and sets the role itself.
 */
import { X509Certificate } from 'node:crypto';
import type { DetailedPeerCertificate, PeerCertificate } from 'node:tls';
import { isBatonAuthority, roleOf } from './certificate.ts';
import { certificatesIn } from './files.ts';

/**
 * A certificate, and one cross-certificate for each replacement of the authority that the client has missed.
 */
const MAX_CHAIN = 16;

/**
 * @param authorities PEM: those that the client has pinned
 * @returns the role in a server's certificate that TLS has verified; undefined: another authority has issued
 *   it
 */
export function certifiedRole(authorities: string, peer: PeerCertificate): string | undefined {
  const own = certificatesIn(authorities).filter(isBatonAuthority);
  const leaf = new X509Certificate(peer.raw);
  let certificate = leaf;
  let link = peer as Partial<DetailedPeerCertificate>;
  for (let depth = 0; depth < MAX_CHAIN && own.length > 0; depth++) {
    if (own.some(({ publicKey }) => certificate.verify(publicKey))) return roleOf(leaf);
    const next = link.issuerCertificate;
    if (next === undefined || next === link) break;
    // Node links a chain by names, without checking the signatures.
    const issuer = new X509Certificate(next.raw);
    if (!issuer.ca || !certificate.verify(issuer.publicKey)) break;
    certificate = issuer;
    link = next;
  }
  return undefined;
}
