/**
 * Tracks the artifacts that a worker has unpacked, for worker-core.ts and its reports. The most recently used
 * ones stay, at least one for each sandbox that the worker can run. Others are deleted once no sandbox runs
 * from them. Reports list only the latest ones, since leaders refuse longer lists.
 */
import type { Digest } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';

export interface ArtifactChanges {
  readonly added: readonly Digest[];
  readonly removed: readonly Digest[];
}

export const NO_ARTIFACT_CHANGES: ArtifactChanges = { added: [], removed: [] };

export class CachedArtifacts {
  readonly #maxRetained: number;
  /** The artifacts that stay on the disk, the least recently used first. */
  readonly #retained: Set<Digest>;
  /** The artifacts that are reported, in the same order. */
  readonly #cached: Set<Digest>;
  /** The changes since the last report. */
  #unsent = new Map<Digest, 'added' | 'removed'>();
  /** The artifacts that were given up, and are still on the disk. */
  readonly #superfluous: Set<Digest>;

  /**
   * @param cached the artifacts on the disk, the most recently used last
   * @param sandboxes the number of sandboxes that the worker can run
   */
  constructor(cached: readonly Digest[], sandboxes = 0) {
    this.#maxRetained = Math.max(limits.artifactsPerWorker, sandboxes);
    this.#cached = new Set(cached.slice(-limits.artifactsPerWorker));
    this.#retained = new Set(cached.slice(-this.#maxRetained));
    this.#superfluous = new Set(cached.slice(0, -this.#maxRetained));
  }

  get list(): readonly Digest[] {
    return [...this.#cached];
  }

  /** Marks an artifact as just used, and returns whether there is something to report. */
  use(digest: Digest): boolean {
    const isNew = !this.#cached.delete(digest);
    this.#cached.add(digest);
    this.#retained.delete(digest);
    this.#retained.add(digest);
    this.#superfluous.delete(digest);
    if (!isNew) return false;
    this.#unsent.set(digest, 'added');
    const [oldest] = this.#cached;
    if (this.#cached.size > limits.artifactsPerWorker && oldest !== undefined) this.#unlist(oldest);
    const [oldestRetained] = this.#retained;
    if (this.#retained.size > this.#maxRetained && oldestRetained !== undefined) this.giveUp(oldestRetained);
    return true;
  }

  /**
   * Stops reporting an artifact, which is deleted once no sandbox runs from it. Returns whether there is
   * something to report.
   */
  giveUp(digest: Digest): boolean {
    this.#superfluous.add(digest);
    return this.drop(digest);
  }

  get hasSuperfluous(): boolean {
    return this.#superfluous.size > 0;
  }

  /** Returns the artifacts that can be deleted from the disk now. Each is returned once. */
  takeSuperfluous(inUse: ReadonlySet<Digest>): readonly Digest[] {
    const going = [...this.#superfluous].filter((digest) => !inUse.has(digest));
    for (const digest of going) this.#superfluous.delete(digest);
    return going;
  }

  /** Forgets an artifact without having it deleted, and returns whether there is something to report. */
  drop(digest: Digest): boolean {
    this.#retained.delete(digest);
    return this.#unlist(digest);
  }

  #unlist(digest: Digest): boolean {
    if (!this.#cached.delete(digest)) return false;
    this.#unsent.set(digest, 'removed');
    return true;
  }

  /** Returns the changes since the last call. */
  takeChanges(): ArtifactChanges {
    if (this.#unsent.size === 0) return NO_ARTIFACT_CHANGES;
    const changes = [...this.#unsent];
    this.#unsent = new Map();
    const those = (became: 'added' | 'removed'): Digest[] =>
      changes.filter(([, how]) => how === became).map(([digest]) => digest);
    return { added: those('added'), removed: those('removed') };
  }
}
