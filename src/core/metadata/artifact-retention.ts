/**
 * Tracks the artifacts on a replica's disk that no revision names (uses), so that sweeper.ts can decide when
 * to delete them. Such an artifact may belong to a deployment in progress, or to revisions that are gone, and
 * is then called retired. The file also decides when the disk is short. Times are monotonic milliseconds.
 */
import type { Digest } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';
import { lacksInodes, type DiskSpace } from '../worker/cache-policy.ts';

/**
 * A disk is short below this free space, or below a tenth of its size if that is more, but never while half
 * of it is free. Workers on the same disk drop their cache at half of this, so the replica's unused artifacts
 * are deleted first.
 */
const SHORT_BYTES = 2 * 2 ** 30;

export const isDiskShort = (space: DiskSpace): boolean => lacksBytes(space) || lacksInodes(space);

function lacksBytes({ freeBytes, totalBytes }: DiskSpace): boolean {
  return freeBytes < Math.min(totalBytes / 2, Math.max(SHORT_BYTES, totalBytes / 10));
}

/**
 * Whether a function must give up old revisions: the disk is short of bytes, revisions take over a third of
 * it, and this function's take over a hundredth.
 * @param namedBytes the size of the artifacts of all revisions
 * @param ownBytes the size of those of this function
 */
export function isCrowding(space: DiskSpace, namedBytes: number, ownBytes: number): boolean {
  return lacksBytes(space) && namedBytes > space.totalBytes / 3 && ownBytes > space.totalBytes / 100;
}

/**
 * The archives (parts of artifacts) of deployments in progress, which must not be removed. A reservation ends
 * when revisions use all its parts, when its time is up, or as the oldest when there are too many.
 */
export class PartReservations {
  /** The reserved lists of parts, by their joined digests, oldest first. */
  readonly #lists = new Map<string, { readonly parts: readonly Digest[]; readonly untilMs: number }>();
  readonly #counts = new Map<Digest, number>();

  add(parts: readonly Digest[], untilMs: number): void {
    const key = parts.toSorted().join();
    this.#end(key);
    this.#lists.set(key, { parts, untilMs });
    for (const part of parts) this.#counts.set(part, (this.#counts.get(part) ?? 0) + 1);
    const [oldest = ''] = this.#lists.keys();
    if (this.#lists.size > limits.reservedArtifacts) this.#end(oldest);
  }

  has(part: Digest): boolean {
    return this.#counts.has(part);
  }

  review(isNamed: (part: Digest) => boolean, nowMs: number): void {
    for (const [key, { parts, untilMs }] of this.#lists)
      if (nowMs >= untilMs || parts.every(isNamed)) this.#end(key);
  }

  #end(key: string): void {
    for (const part of this.#lists.get(key)?.parts ?? []) {
      const count = (this.#counts.get(part) ?? 0) - 1;
      if (count > 0) this.#counts.set(part, count);
      else this.#counts.delete(part);
    }
    this.#lists.delete(key);
  }
}

export class ArtifactRetention {
  /** When each artifact was last stored, requested or named. */
  readonly #usedMs = new Map<Digest, number>();
  /** The artifacts that were stored or requested, and not named since. A deployment may be on its way. */
  readonly #awaited = new Set<Digest>();
  readonly #named = new Set<Digest>();
  /** The artifacts whose revisions are gone, and which nobody has requested since. */
  readonly #retired = new Set<Digest>();
  /** No time before this counts as idle. */
  #sinceMs: number;

  constructor(nowMs: number) {
    this.#sinceMs = nowMs;
  }

  get hasRetired(): boolean {
    return this.#retired.size > 0;
  }

  /** Call this when a deployment has stored the artifact, or asked for it. */
  onRequested(digest: Digest, nowMs: number): void {
    this.#usedMs.set(digest, nowMs);
    this.#awaited.add(digest);
    this.#named.delete(digest);
    this.#retired.delete(digest);
  }

  /** Restarts all idle times. Call this while the replica cannot know which artifacts are named. */
  restart(nowMs: number): void {
    this.#sinceMs = nowMs;
  }

  /**
   * Finds the unnamed artifacts that a revision now names. This is cheap enough for short intervals, so that
   * a revision is noticed even if it is gone before the next sweep.
   */
  checkUnnamed(isNamed: (digest: Digest) => boolean): void {
    for (const digest of [...this.#awaited, ...this.#retired]) if (isNamed(digest)) this.onNamed(digest);
  }

  /** Yields the artifacts that a sweep must review. Some occur twice. */
  *known(): Iterable<Digest> {
    yield* this.#named;
    yield* this.#usedMs.keys();
  }

  /** Call this when no revision uses the artifact. If one did before, the artifact is now retired. */
  onUnnamed(digest: Digest, nowMs: number): void {
    if (!this.#named.delete(digest)) return;
    this.#retired.add(digest);
    this.#usedMs.set(digest, nowMs);
  }

  /** Call this for an artifact that is not on the disk. One that is awaited may still be in transfer. */
  onAbsent(digest: Digest, nowMs: number): void {
    if (!this.#awaited.has(digest) || this.idleMs(digest, nowMs) > limits.unusedArtifactMs)
      this.forget(digest);
  }

  /** Returns for how long the artifact has been unused, or 0 if a revision uses it. */
  idleMs(digest: Digest, nowMs: number): number {
    if (this.#named.has(digest)) return 0;
    return nowMs - Math.max(this.#sinceMs, this.#usedMs.get(digest) ?? this.#sinceMs);
  }

  isRetired(digest: Digest): boolean {
    return this.#retired.has(digest);
  }

  forget(digest: Digest): void {
    for (const known of [this.#usedMs, this.#awaited, this.#retired]) known.delete(digest);
  }

  onNamed(digest: Digest): void {
    this.#named.add(digest);
    this.#awaited.delete(digest);
    this.#retired.delete(digest);
  }
}
