/**
 * Stores artifacts, the code of functions, on the replicas. They are copied over HTTP, outside Raft's log,
 * and identified by their digest. An upload is acknowledged when a majority of replicas, the leader included,
 * stores it durably. Only then may a registration, the command of a deployment, name it. Each part of a
 * larger artifact is stored as an artifact of its own.
 *
 *   AR1  Nothing is proposed that names an artifact which fewer than a majority store.
 *   AR2  A replica takes an artifact only with a matching SHA-256, fsynced, under its final name.
 *   AR4  During a change of the membership, "a majority" means one of the voters before it and one of
 *        those after it.
 *
 * Every replica runs this class. intake.ts calls it for uploads, and sweeper.ts removes unused artifacts.
 */
import { assert } from '../../lib/assert.ts';
import { majorityOf } from '../../core/raft/membership.ts';
import { BatonError, explain, isBatonError } from '../../lib/errors.ts';
import type { Digest, ReplicaId } from '../../lib/ids.ts';
import { Slices } from '../../lib/slices.ts';
import { limits } from '../../lib/limits.ts';
import type { ArtifactPeers } from '../../ports/artifact-peers.ts';
import type { StoredArtifact } from '../../ports/artifact-store.ts';
import type { Timer } from '../../ports/system.ts';
import { ArtifactConfirmations, type ConfirmationLimits } from './confirmations.ts';
import { notStored, tooFew, type Failure } from './failures.ts';
import { MissedArtifacts, type MissedView } from './missed.ts';
import { ArtifactSweeper, type SweeperOptions, type SweeperPorts, type SweeperView } from './sweeper.ts';

export interface Member {
  readonly id: ReplicaId;
  /** The base URL of the replica's HTTP server, such as `http://host:port`. */
  readonly http: string;
  /** Whether the replica has no vote. */
  readonly isLearner?: boolean;
}

export interface ArtifactsOptions extends SweeperOptions {
  readonly self: Member;
  readonly pullTimeoutMs: number;
  readonly sweepEveryMs: number;
  readonly confirmations: ConfirmationLimits;
}

export interface ArtifactsView extends SweeperView, MissedView {
  readonly term: () => number;
  readonly members: () => readonly Member[];
  /** Whether Raft has had no recent message from this replica. */
  readonly isSilent?: (id: ReplicaId) => boolean;
  /** Returns a hint for errors, if this replica is the likely cause of the others' silence. */
  readonly ownFault?: () => string | undefined;
  /** Returns the sets of voters in each of which an artifact needs a majority (AR4). */
  readonly electorates: () => readonly (readonly ReplicaId[])[];
}

export interface ArtifactsPorts extends SweeperPorts {
  readonly peers: ArtifactPeers;
}

/**
 * The slowest transfer that the timeouts allow for, 1 MB a second, because all followers fetch from the
 * leader at once. A transfer that stalls fails earlier.
 */
const SLOWEST_BYTES_PER_MS = 1_000;
/** The most digests that one log line names. */
const MAX_NAMED = 100;
const WATCH_EVERY_MS = 2_000;
const FETCH_EVERY_MS = 500;
/**
 * How long a reservation waits for the other members after a majority has responded. Another response may
 * save the client an upload.
 */
const STRAGGLER_MS = 100;

export class Artifacts {
  readonly #options: ArtifactsOptions;
  readonly #ports: ArtifactsPorts;
  readonly #view: ArtifactsView;
  readonly #confirmations: ArtifactConfirmations;
  /**
   * The running pulls, by digest and source. The source is in the key so that nobody waits for a pull from a
   * replica that has gone silent.
   */
  readonly #pulls = new Map<string, Promise<void>>();
  readonly #sweeper: ArtifactSweeper;
  readonly #timers = new Set<Timer>();
  #isStopped = false;
  /**
   * The replicas whose last transfer failed. They are asked last, so that a silent one costs one timeout, and
   * not one for each part.
   */
  readonly #failing = new Set<ReplicaId>();
  /** The last list of lost artifacts that was logged. */
  #reportedLost = '';

  constructor(options: ArtifactsOptions, ports: ArtifactsPorts, view: ArtifactsView) {
    assert(
      2 * options.confirmations.keepMs < Math.min(options.keepRetiredMs, options.keepUnnamedMs),
      'a counted majority is not swept while the count is valid',
    );
    this.#options = options;
    this.#ports = ports;
    this.#view = view;
    this.#confirmations = new ArtifactConfirmations(options.confirmations);
    this.#sweeper = new ArtifactSweeper(options, ports, view);
  }

  start(): void {
    this.#repeat(WATCH_EVERY_MS, () => this.#sweeper.watch());
    const missed = new MissedArtifacts(this.#ports.clock, this.#view, (digests) => this.holdAll(digests));
    this.#repeat(FETCH_EVERY_MS, () => missed.fetch());
    // The sweep returns the artifacts that a revision names and this replica lacks, as after damage or a
    // deletion. Those are fetched again.
    this.#repeat(this.#options.sweepEveryMs, async () => this.holdAll(await this.#sweeper.sweep()));
  }

  #repeat(everyMs: number, work: () => Promise<unknown>): void {
    if (this.#isStopped) return;
    const timer = this.#ports.clock.after(everyMs, () => {
      this.#timers.delete(timer);
      void work().finally(() => this.#repeat(everyMs, work));
    });
    this.#timers.add(timer);
  }

  stop(): void {
    this.#isStopped = true;
    for (const timer of this.#timers) timer.cancel();
  }

  /**
   * Whether the function with these artifacts must give up old revisions, because they fill this replica's
   * disk.
   */
  isCrowding(digests: ReadonlySet<Digest>): boolean {
    return this.#sweeper.isCrowding(digests);
  }

  has(digest: Digest): boolean {
    return this.#ports.store.has(digest);
  }

  list(): readonly StoredArtifact[] {
    return [...this.#ports.store.list()].filter(({ digest }) => this.has(digest));
  }

  bytesOf(digest: Digest): number {
    return this.#ports.store.bytesOf(digest);
  }

  /** Yields an artifact's bytes. A damaged copy fails the read, and is replaced from another replica. */
  async *read(digest: Digest): AsyncIterable<Uint8Array> {
    try {
      yield* this.#ports.store.read(digest);
    } catch (error) {
      if (isBatonError(error, 'damaged')) {
        this.#ports.logger.warn(
          { digest, error: explain(error) },
          'artifact is damaged; fetching it from another replica',
        );
        void this.#holdFromAny(digest);
      }
      throw error;
    }
  }

  /** Protects artifacts from removal until the returned function is called. */
  pin(digests: Iterable<Digest>): () => void {
    return this.#sweeper.pin(digests);
  }

  /**
   * Protects the parts of one artifact from removal during its deployment, and returns those that this
   * replica has.
   */
  reserve(parts: readonly Digest[]): readonly Digest[] {
    this.#sweeper.reserve(parts);
    const present = parts.filter((part) => this.has(part));
    for (const part of present) this.#sweeper.onRequested(part);
    return present;
  }

  /**
   * Reserves the parts on all members, with one request to each. Call this on the leader. A member that
   * fails, is late, or whose release lacks this request counts as having no part.
   * @returns the parts that are not known to be on this replica and on a majority
   */
  async reserveOnMajority(parts: readonly Digest[]): Promise<readonly Digest[]> {
    const { self } = this.#options;
    const term = this.#view.term();
    const askedMs = this.#ports.clock.now();
    const own = this.reserve(parts);
    const present = new Map([[self.id, new Set(own)]]);
    const isSafe = (part: Digest): boolean => this.#isMajority((id) => present.get(id)?.has(part) === true);
    const others = this.#view.members().filter(({ id }) => id !== self.id);
    const responded = new Set([self.id]);
    let timer: Timer | undefined;
    await new Promise<void>((resolve) => {
      const proceed = (): void => {
        if (present.size > others.length || own.every(isSafe)) resolve();
        else if (this.#isMajority((id) => responded.has(id)))
          timer ??= this.#ports.clock.after(STRAGGLER_MS, resolve);
      };
      for (const { id, http } of others)
        void this.#ports.peers
          .askToReserve(http, parts)
          .then(
            (theirs) => {
              responded.add(id);
              return present.set(id, new Set(theirs));
            },
            () => present.set(id, new Set()),
          )
          .then(proceed);
      proceed();
    });
    timer?.cancel();
    const safe = new Set(own.filter(isSafe));
    for (const part of safe) this.#confirmations.add(part, term, askedMs);
    return parts.filter((part) => !safe.has(part));
  }

  /** Stores an upload on this replica only. With `expected`, the content must have that digest. */
  async put(content: AsyncIterable<Uint8Array>, expected?: Digest): Promise<StoredArtifact> {
    if (expected !== undefined) this.#sweeper.onRequested(expected);
    try {
      const stored = await this.#ports.store.put(content, expected);
      this.#sweeper.onRequested(stored.digest);
      return stored;
    } catch (error) {
      if (isBatonError(error, 'io'))
        this.#ports.logger.warn({ digest: expected, error: explain(error) }, 'cannot store artifact');
      throw error;
    }
  }

  /**
   * Makes sure that this replica stores the artifact durably, by pulling it from `sourceHttp` if it is
   * missing (AR2).
   * @param isLast whether no other source will be tried
   */
  async hold(digest: Digest, sourceHttp: string, isLast = true): Promise<void> {
    this.#sweeper.onRequested(digest);
    if (this.#ports.store.has(digest)) return;
    const key = `${digest} ${sourceHttp}`;
    const running = this.#pulls.get(key);
    if (running !== undefined) return running;
    const pull = this.put(this.#ports.peers.fetch(sourceHttp, digest, isLast), digest)
      .then(() => undefined)
      .finally(() => this.#pulls.delete(key));
    this.#pulls.set(key, pull);
    return pull;
  }

  /**
   * Fetches each of these artifacts that is missing, from any voter that has it. Those that no voter has are
   * logged as lost, if a function names them.
   * @returns the artifacts that are still missing, and that a member may have
   */
  async holdAll(digests: Iterable<Digest>): Promise<readonly Digest[]> {
    const missing: Digest[] = [];
    const lost: Digest[] = [];
    const slices = new Slices(this.#ports.clock);
    for (const digest of digests) {
      if (slices.count()) await slices.pause();
      if (this.#ports.store.has(digest)) continue;
      const failed = await this.#holdFromAny(digest);
      if (this.#ports.store.has(digest)) continue;
      const isLost = failed.every(({ error }) => isBatonError(error, 'not-found'));
      (isLost ? lost : missing).push(digest);
    }
    if (lost.length > 0) this.#reportLost(lost);
    return missing;
  }

  /** Logs the lost artifacts that functions name, unless the list is the same as the last time. */
  #reportLost(lost: readonly Digest[]): void {
    const named = lost.filter((digest) => this.#view.isNamed(digest));
    const artifacts = named.slice(0, MAX_NAMED);
    const report = `${named.length} ${artifacts.join(' ')}`;
    if (report === this.#reportedLost) return;
    this.#reportedLost = report;
    if (named.length === 0) return;
    this.#ports.logger.error(
      { artifacts, count: named.length },
      'functions refer to artifacts that no replica has: upload them again',
    );
  }

  /** Asks the other voters in turn until one provides the artifact, and returns the failures. */
  async #holdFromAny(digest: Digest): Promise<readonly Failure[]> {
    const failed: Failure[] = [];
    const rank = ({ id }: Member): number =>
      2 * Number(this.#failing.has(id)) + Number(this.#view.isSilent?.(id) === true);
    for (const member of this.#voters().toSorted((a, b) => rank(a) - rank(b))) {
      if (this.#ports.store.has(digest)) break;
      if (member.id === this.#options.self.id) continue;
      try {
        await this.hold(digest, member.http, false);
        this.#failing.delete(member.id);
      } catch (error) {
        if (!isBatonError(error, 'not-found')) this.#failing.add(member.id);
        failed.push({ member, error });
        this.#ports.logger.debug(
          { digest, member: member.id, error: explain(error) },
          'cannot fetch artifact from other replicas',
        );
      }
    }
    if (!this.has(digest) && this.bytesOf(digest) > 0) await this.#readAgain(digest).catch(() => undefined);
    return failed;
  }

  /** Reads a copy that could not be read before. It counts as stored again once a read succeeds. */
  async #readAgain(digest: Digest): Promise<void> {
    for await (const _ of this.#ports.store.read(digest)) continue;
  }

  /**
   * Makes sure that a majority stores the artifact. The leader calls this before a registration that names it
   * (AR1). No member is asked if this replica has it and a function names it already, or if its majority was
   * counted recently in this term.
   * @throws BatonError `not-found` when a majority does not have it, so that no upload of it was
   * acknowledged; `no-quorum` as {@link replicate}
   */
  async secure(digest: Digest): Promise<void> {
    const { store, clock } = this.#ports;
    const term = this.#view.term();
    const now = clock.now();
    if (this.#confirmations.has(digest, term, now)) return;
    if (store.has(digest) && this.#view.isNamed(digest)) return this.#confirmations.add(digest, term, now);
    await this.#copyToMajority(digest);
  }

  async #copyToMajority(digest: Digest): Promise<void> {
    const { store } = this.#ports;
    if (!store.has(digest)) {
      const failed = await this.#holdFromAny(digest);
      if (!store.has(digest)) throw notStored(digest, failed, this.#voters().length);
    }
    await this.replicate(digest, this.#options.self.http);
  }

  /**
   * Does {@link secure} for all parts of an artifact.
   * @throws BatonError as that does, and `too-large`
   */
  async secureAll(parts: readonly Digest[]): Promise<void> {
    if (parts.length < 2) return parts[0] && this.secure(parts[0]);
    // The reservation also protects the first parts from removal while the last ones are copied.
    for (const part of await this.reserveOnMajority(parts)) await this.#copyToMajority(part);
    if (parts.reduce((sum, part) => sum + this.bytesOf(part), 0) > limits.artifactBytes)
      throw new BatonError(
        'too-large',
        `the parts of the artifact are over ${limits.artifactBytes} bytes together`,
        {
          fields: { path: 'artifact', limitBytes: limits.artifactBytes },
          hint: 'exclude files that the function does not need at run time',
        },
      );
  }

  /**
   * Copies the artifact to the leader, on which this runs, and from there to the other members. It resolves
   * when a majority stores it, and the rest continue in the background (AR1).
   * @throws BatonError `no-quorum`, whose `fields.missing` names the replicas that did not respond, and whose
   * message quotes refusals
   */
  async replicate(digest: Digest, sourceHttp: string): Promise<void> {
    const term = this.#view.term();
    await this.hold(digest, sourceHttp);
    const askedMs = this.#ports.clock.now();
    await this.#majorityHolds(digest);
    this.#confirmations.add(digest, term, askedMs);
  }

  /**
   * Asks all members to fetch the artifact, and resolves once a majority has. Members and majorities are read
   * after each response, because the membership may change during a transfer (AR4).
   */
  #majorityHolds(digest: Digest): Promise<void> {
    const { self } = this.#options;
    const timeoutMs = this.#options.pullTimeoutMs + transferMs(this.#ports.store.bytesOf(digest));
    const asked = new Set([self.id]);
    const holders = new Set([self.id]);
    const failed: Failure[] = [];
    const hasFailed = (id: ReplicaId): boolean => failed.some(({ member }) => member.id === id);
    return new Promise((resolve, reject) => {
      const proceed = (): void => {
        for (const member of this.#view.members().filter(({ id }) => !asked.has(id))) {
          asked.add(member.id);
          void this.#ports.peers
            .askToHold(member.http, digest, self.http, timeoutMs)
            .then(
              () => holders.add(member.id),
              (error: unknown) => failed.push({ member, error }),
            )
            .then(proceed);
        }
        if (this.#isMajority((id) => holders.has(id))) resolve();
        else if (!this.#isMajority((id) => asked.has(id) && !hasFailed(id)))
          reject(tooFew(failed, this.#view.ownFault?.()));
      };
      proceed();
    });
  }

  #isMajority(counts: (id: ReplicaId) => boolean): boolean {
    return this.#view
      .electorates()
      .every((voters) => voters.filter(counts).length >= majorityOf(voters.length));
  }

  #voters(): readonly Member[] {
    return this.#view.members().filter(({ isLearner }) => isLearner !== true);
  }
}

/**
 * Returns the time that a transfer of this size may take between replicas, in addition to a fixed timeout.
 */
export function transferMs(bytes: number): number {
  return bytes / SLOWEST_BYTES_PER_MS;
}
