/**
 * The leader's service that gives data planes the certificates for callers. A data plane pulls when the
 * digest in the beacon differs from its own, and lists the certificates that it has. inbox.ts responds with a
 * page of those that it lacks, each sealed so that only that process can read its private key.
 */
import type { CertificatePage, CertificatePull, ServedCertificate } from '../../core/model/cluster/https.ts';
import { explain } from '../../lib/errors.ts';
import { limits } from '../../lib/limits.ts';
import type { Leadership } from '../leader/leadership.ts';
import type { LeaderService } from '../leader/service.ts';
import { PrivateKeys } from './keys.ts';

/** A page ends with the certificate that passes this size, which leaves room for the largest one. */
const PAGE_BYTES = limits.chunkBytes - 2 * limits.chainBytes;
/** The most certificates in a page, because sealing them must not delay Raft's heartbeats. */
const PAGE_ROWS = 100;

export class CertificateFeed implements LeaderService {
  readonly #term: Leadership;
  /** For each data plane, the log index up to which it has all certificates. */
  readonly #confirmed = new Map<string, number>();
  /**
   * The reason why a private key cannot be decrypted. It is empty if the last complete pull had no such key.
   */
  problem = '';

  constructor(term: Leadership) {
    this.#term = term;
  }

  stop(): void {
    this.#confirmed.clear();
  }

  hasConfirmed(dataPlane: string, index: number): boolean {
    return (this.#confirmed.get(dataPlane) ?? 0) >= index;
  }

  /**
   * Returns the next page of a pull. Removals come with the last page, so that a host is never without its
   * certificate.
   */
  page({ sealingKey, held: installed }: CertificatePull, dataPlane: string): CertificatePage {
    const { raft, ports } = this.#term;
    const { certificates, thumbprint, digest } = raft.state.tables.https;
    const keys = new PrivateKeys(raft.state, ports);
    const has = new Set(installed);
    const added: ServedCertificate[] = [];
    const unreadable = new Set<string>();
    let [bytes, problem] = [0, ''];
    for (const certificate of certificates.all()) {
      const { fingerprint, names, notAfterMs, isUploaded, key } = certificate;
      if (has.has(fingerprint) || unreadable.has(key.dataKey)) continue;
      try {
        const pem = keys.seal(certificate, sealingKey);
        added.push({ fingerprint, names, notAfterMs, isUploaded, pem });
        bytes += pem.length + names.join().length;
      } catch (error) {
        unreadable.add(key.dataKey);
        problem = explain(error);
      }
      if (bytes >= PAGE_BYTES || added.length >= PAGE_ROWS) break;
    }
    // `digest` is sent only with a page that completes the pull, so that the data plane asks again until
    // then.
    if (added.length > 0) return { added, removed: [], digest: undefined, thumbprint };
    this.problem = problem;
    if (problem !== '') return { added, removed: [], digest: undefined, thumbprint };
    const removed = installed.filter((fingerprint) => certificates.get(fingerprint) === undefined);
    if (removed.length === 0) this.#confirmed.set(dataPlane, raft.state.appliedIndex);
    return { added, removed, digest, thumbprint };
  }
}
