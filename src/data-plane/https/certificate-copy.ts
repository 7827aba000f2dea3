/**
 * A data plane's copy of the cluster's certificates for domains, which its public port serves
 * (public-listeners.ts). Each beacon has a digest of the leader's certificates. If that differs, the data
 * plane pulls the changes, which the leader seals (encrypts) for it. The copy is saved to a file, for a
 * restart without a leader.
 */
import type { CertificatePage, ServedCertificate } from '../../core/model/cluster/https.ts';
import { explain, isBatonError } from '../../lib/errors.ts';
import type { PublicFront } from '../../ports/public-front.ts';
import type { Clock, Logger, Timer } from '../../ports/system.ts';
import {
  decodeCertificatePage,
  encodeCertificateFile,
  encodeCertificatePull,
} from '../../wire/https-codec.ts';
import { LATE_REPLY_MS, type LeaderLink } from '../leader/leader-link.ts';

/**
 * The wait before the next pull, after one has failed or could not be saved, or a certificate was damaged.
 */
const RETRY_MS = 1_000;
/**
 * The pause after a pull, as a multiple of the time to write the file. It bounds the cost of many changes to
 * a large table.
 */
const SAVE_REST = 5;
/** Certificates are parsed in slices of this length, with pauses in which requests are served. */
const SLICE_MS = 2;
const SLICE_PAUSE_MS = 4;

/**
 * The progress of the first pull, which decides whether the data plane is ready:
 * - `unknown`: no beacon has arrived yet.
 * - `missing`: a pull is needed, and the data plane has no certificates.
 * - `outdated`: a pull is needed, and the data plane has the certificates of its file.
 * - `done`: the copy has matched the leader's at least once.
 */
export type FirstPull = 'unknown' | 'missing' | 'outdated' | 'done';

export class CertificateCopy {
  /**
   * Once this is `done`, it stays so. Otherwise each new certificate would make all data planes unready at
   * once, and their load balancer would drop them.
   */
  firstPull: FirstPull = 'unknown';
  /** The thumbprint of the ACME account, for responses to challenges. It is empty without an account. */
  thumbprint = '';
  readonly #front: PublicFront;
  readonly #link: LeaderLink;
  readonly #clock: Clock;
  readonly #logger: Logger;
  /**
   * The digest of the leader's table as of the last pull. It is undefined if another pull is needed anyway.
   */
  #digest: number | undefined = 0;
  #pulling: Promise<void> | undefined;
  #nextPullMs = Number.NEGATIVE_INFINITY;
  /** Whether the last pull has timed out. The next one then waits longer. */
  #wasLate = false;
  #isUnsaved = false;
  #unprepared: ServedCertificate[] = [];
  #preparing: Timer | undefined;
  #isStopped = false;

  constructor(front: PublicFront, link: LeaderLink, clock: Clock, logger: Logger) {
    this.#front = front;
    this.#link = link;
    this.#clock = clock;
    this.#logger = logger;
  }

  get isPulling(): boolean {
    return this.#pulling !== undefined;
  }

  /** Loads the file. A damaged one is ignored. */
  async load(): Promise<void> {
    try {
      const stored = await this.#front.file.load();
      if (stored === undefined) return;
      const { added, digest, thumbprint } = decodeCertificatePage(stored.bytes);
      this.#add(added);
      [this.#digest, this.thumbprint] = [digest, thumbprint];
    } catch (error) {
      this.#logger.warn({ error: explain(error) }, 'certificate file ignored');
    }
  }

  /**
   * Starts a pull if the digest in a beacon differs, or the copy is not saved yet. It starts none during
   * another pull, or in the pause after one.
   */
  onDigest(digest: number): void {
    const isCurrent = digest === this.#digest && !this.#isUnsaved;
    if (isCurrent) this.firstPull = 'done';
    else if (this.firstPull === 'unknown')
      this.firstPull = this.#front.certificates.all().length === 0 ? 'missing' : 'outdated';
    if (isCurrent || this.#isStopped || this.#clock.now() < this.#nextPullMs) return;
    this.#pulling ??= this.#pull().finally(() => (this.#pulling = undefined));
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#preparing?.cancel();
    await this.#pulling;
  }

  /**
   * Asks for pages of changes until one is empty. Each request lists the installed certificates, so the last
   * one confirms to the leader that this data plane has them all.
   */
  async #pull(): Promise<void> {
    const { certificates, opener } = this.#front;
    const timeoutMs = this.#wasLate ? LATE_REPLY_MS : this.#link.timeoutMs;
    this.#wasLate = false;
    let restMs = 0;
    try {
      while (!this.#isStopped) {
        const installed = certificates.all().map(({ fingerprint }) => fingerprint);
        const request = encodeCertificatePull({ sealingKey: opener.sealingKey, held: installed });
        const page = await this.#link.ask('pull', request, decodeCertificatePage, timeoutMs);
        this.#apply(page);
        if (page.added.length + page.removed.length === 0) break;
      }
      this.firstPull = 'done';
    } catch (error) {
      this.#logger.debug({ error: explain(error) }, 'cannot pull the certificates');
      this.#wasLate = isBatonError(error, 'timeout');
      [this.#digest, restMs] = [undefined, RETRY_MS];
    }
    const beganMs = this.#clock.now();
    if (this.#isUnsaved) await this.#save();
    if (this.#isUnsaved || this.#digest === undefined) restMs = RETRY_MS;
    this.#nextPullMs = this.#clock.now() + Math.max(restMs, SAVE_REST * (this.#clock.now() - beganMs));
  }

  #apply({ added, removed, digest, thumbprint }: CertificatePage): void {
    const { certificates, opener } = this.#front;
    // The decrypted bytes are copied, because they are a view into Node's pool of buffers and would retain a
    // whole block of it.
    this.#add(added.map((one) => ({ ...one, pem: new Uint8Array(opener.open(one.fingerprint, one.pem)) })));
    for (const fingerprint of removed) certificates.remove(fingerprint);
    this.#isUnsaved ||= added.length + removed.length > 0 || thumbprint !== this.thumbprint;
    [this.#digest, this.thumbprint] = [digest, thumbprint];
  }

  /** Writes the file, and never rejects. After a failure, a later beacon causes another attempt. */
  async #save(): Promise<void> {
    const { certificates, file } = this.#front;
    try {
      await file.save(
        encodeCertificateFile(certificates.all(), { thumbprint: this.thumbprint, digest: this.#digest }),
        0,
      );
      this.#isUnsaved = false;
    } catch (error) {
      this.#logger.warn({ error: explain(error) }, 'cannot write the certificate file');
    }
  }

  #add(added: readonly ServedCertificate[]): void {
    for (const one of added) {
      this.#front.certificates.add(one);
      this.#unprepared.push(one);
    }
    this.#prepareSoon();
  }

  /**
   * Parses new certificates ahead of their use, which costs about as much as a handshake each. A handshake
   * that comes first parses its own.
   */
  #prepareSoon(): void {
    if (this.#unprepared.length === 0 || this.#isStopped) return;
    this.#preparing ??= this.#clock.after(SLICE_PAUSE_MS, () => {
      this.#preparing = undefined;
      const endMs = this.#clock.now() + SLICE_MS;
      while (this.#clock.now() < endMs) {
        const next = this.#unprepared.pop();
        if (next === undefined) return;
        if (!this.#front.prepare(next)) this.#discard(next);
      }
      this.#prepareSoon();
    });
  }

  /** Removes a damaged certificate, so that the next pull replaces it. */
  #discard({ fingerprint, names }: ServedCertificate): void {
    this.#logger.warn({ certificate: fingerprint, name: names[0] }, 'a certificate is damaged');
    this.#front.certificates.remove(fingerprint);
    this.#digest = undefined;
    this.#nextPullMs = this.#clock.now() + RETRY_MS;
  }
}
