/**
 * Removes the artifacts that no revision names from a replica's disk. artifacts.ts runs it on every replica.
 * The rules keep it from removing an artifact that a deployment is about to name. A disk is short if it has
 * little free space.
 *
 *   AR3  An artifact is removed only when for an hour no function has named it and nobody has stored it or
 *        asked for it. The hour begins anew when this process starts, so that a majority that was just
 *        counted stays one. It also begins anew when this replica could not know which functions exist.
 *   AR5  On a short disk, `keepRetiredMs` replaces the hour for a retired artifact: one that a revision has
 *        named since it was last stored or asked for. Right before a leader proposes a registration, the
 *        artifact is named, or was counted within a far shorter time (confirmations.ts).
 *   AR6  Nothing is removed that a deployment in progress has reserved, or that a running backup reads.
 */
import {
  ArtifactRetention,
  isCrowding,
  isDiskShort,
  PartReservations,
} from '../../core/metadata/artifact-retention.ts';
import { explain } from '../../lib/errors.ts';
import type { Digest } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';
import { Slices } from '../../lib/slices.ts';
import type { ArtifactStore } from '../../ports/artifact-store.ts';
import type { Clock, Logger } from '../../ports/system.ts';

export interface SweeperOptions {
  readonly keepUnnamedMs: number;
  readonly keepRetiredMs: number;
}

export interface SweeperPorts {
  readonly clock: Clock;
  readonly store: ArtifactStore;
  readonly logger: Logger;
}

export interface SweeperView {
  /** Returns the digests that the applied state names. They may change during an iteration. */
  readonly named: () => Iterable<Digest>;
  readonly isNamed: (digest: Digest) => boolean;
  /** Returns an index that changes whenever a function does. */
  readonly specIndex: () => number;
  /** Whether this replica has a vote and a leader, so that its state is recent. */
  readonly isCurrent: () => boolean;
  /** Whether AR5 may apply, which requires that this replica has applied its whole log. */
  readonly mayRemoveEarly: () => boolean;
}

export class ArtifactSweeper {
  readonly #options: SweeperOptions;
  readonly #ports: SweeperPorts;
  readonly #view: SweeperView;
  readonly #retention: ArtifactRetention;
  readonly #reservations = new PartReservations();
  readonly #pinned = new Set<ReadonlySet<Digest>>();
  /**
   * The log index of the functions' last change, and the size of the named artifacts, as of the last sweep.
   */
  #specIndex = -1;
  #namedBytes = 0;
  /** The monotonic time since which this replica's state has been recent. */
  #currentSinceMs: number;

  constructor(options: SweeperOptions, ports: SweeperPorts, view: SweeperView) {
    this.#options = options;
    this.#ports = ports;
    this.#view = view;
    this.#currentSinceMs = ports.clock.now();
    this.#retention = new ArtifactRetention(this.#currentSinceMs);
  }

  onRequested(digest: Digest): void {
    this.#retention.onRequested(digest, this.#ports.clock.now());
  }

  /** Protects all parts of one artifact during its deployment (AR6). */
  reserve(parts: readonly Digest[]): void {
    this.#reservations.add(parts, this.#ports.clock.now() + limits.reservedPartsMs);
  }

  /** Keeps the archives until the returned function is called. */
  pin(digests: Iterable<Digest>): () => void {
    const pinned = new Set(digests);
    this.#pinned.add(pinned);
    return () => void this.#pinned.delete(pinned);
  }

  /** Whether the function with these artifacts must give up old revisions. */
  isCrowding(digests: ReadonlySet<Digest>): boolean {
    const { store } = this.#ports;
    const space = store.space();
    if (space === undefined || !isDiskShort(space)) return false;
    const ownBytes = [...digests].reduce((sum, digest) => sum + store.bytesOf(digest), 0);
    return isCrowding(space, this.#namedBytes, ownBytes);
  }

  /**
   * Runs every few seconds. On a short disk, it sweeps if there are retired artifacts, or a function has
   * changed since the last sweep.
   */
  async watch(): Promise<void> {
    if (!this.#view.isCurrent()) return void (this.#currentSinceMs = this.#ports.clock.now());
    this.#retention.checkUnnamed(this.#view.isNamed);
    this.#reservations.review(this.#view.isNamed, this.#ports.clock.now());
    const hasWork = this.#retention.hasRetired || this.#view.specIndex() !== this.#specIndex;
    if (hasWork && this.#isShort()) await this.sweep();
  }

  /** Removes the artifacts that are due, and returns the named ones that this replica lacks. */
  async sweep(): Promise<readonly Digest[]> {
    const { clock, store } = this.#ports;
    const { named, isNamed } = this.#view;
    const slices = new Slices(clock);
    const specIndex = this.#view.specIndex();
    const stored = await this.#list(slices);
    if (stored === undefined || !this.#view.isCurrent()) {
      this.#retention.restart(clock.now());
      return [];
    }
    this.#specIndex = specIndex;
    const missing: Digest[] = [];
    let namedBytes = 0;
    for (const digest of named()) {
      // A snapshot may have replaced the state during a pause.
      if (isNamed(digest)) this.#retention.onNamed(digest);
      if (!stored.has(digest) || !store.has(digest)) missing.push(digest);
      namedBytes += stored.get(digest) ?? 0;
      if (slices.count()) await slices.pause();
    }
    this.#namedBytes = namedBytes;
    for (const digest of this.#retention.known()) {
      if (!isNamed(digest)) this.#retention.onUnnamed(digest, clock.now());
      if (!stored.has(digest) && !store.has(digest)) this.#retention.onAbsent(digest, clock.now());
      if (slices.count()) await slices.pause();
    }
    for (const digest of stored.keys()) {
      // Each artifact is judged at its turn, because it may have been requested while the one before was
      // removed.
      if (this.#isDue(digest)) await this.#remove(digest);
      if (slices.count()) await slices.pause();
    }
    return missing;
  }

  #isDue(digest: Digest): boolean {
    if (this.#view.isNamed(digest) || this.#reservations.has(digest)) return false;
    for (const pinned of this.#pinned) if (pinned.has(digest)) return false;
    const nowMs = this.#ports.clock.now();
    const idleMs = this.#retention.idleMs(digest, nowMs);
    if (idleMs >= this.#options.keepUnnamedMs) return true;
    const isOld = Math.min(idleMs, nowMs - this.#currentSinceMs) >= this.#options.keepRetiredMs;
    return isOld && this.#retention.isRetired(digest) && this.#view.mayRemoveEarly() && this.#isShort();
  }

  #isShort(): boolean {
    const space = this.#ports.store.space();
    return space !== undefined && isDiskShort(space);
  }

  async #remove(digest: Digest): Promise<void> {
    const { store, logger } = this.#ports;
    this.#retention.forget(digest);
    try {
      await store.remove(digest);
      logger.info({ digest }, 'removed unused artifact');
    } catch (error) {
      logger.warn({ digest, error: explain(error) }, 'cannot remove artifact');
    }
  }

  /**
   * Returns the size of each stored artifact. It returns undefined if the folder cannot be read now, for
   * example because descriptors ran out, and the next sweep tries again.
   */
  async #list(slices: Slices): Promise<Map<Digest, number> | undefined> {
    const stored = new Map<Digest, number>();
    try {
      for (const { digest, bytes } of this.#ports.store.list()) {
        stored.set(digest, bytes);
        if (slices.count()) await slices.pause();
      }
      return stored;
    } catch (error) {
      this.#ports.logger.warn({ error: explain(error) }, 'cannot remove unused artifacts');
      return undefined;
    }
  }
}
