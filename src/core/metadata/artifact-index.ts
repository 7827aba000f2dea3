/**
 * Counts the revisions that use each archive of code, so that replicas know which archives to keep. An
 * artifact is one archive, or a list of several, its parts. function-table.ts updates the counts with each
 * change of a function.
 */
import { assert } from '../../lib/assert.ts';
import type { Digest } from '../../lib/ids.ts';
import { partsOf, type SandboxSpec } from '../model/function.ts';

export class ArtifactIndex {
  readonly #archives = new Map<Digest, number>();
  /** The artifacts that have several parts. */
  readonly #lists = new Map<Digest, { readonly parts: readonly Digest[]; readonly uses: number }>();

  /** Counts the archives of a revision that was added (1) or removed (-1). */
  count(sandbox: SandboxSpec, change: 1 | -1): void {
    for (const part of partsOf(sandbox)) {
      const uses = (this.#archives.get(part) ?? 0) + change;
      assert(uses >= 0, 'a removed revision was counted');
      if (uses > 0) this.#archives.set(part, uses);
      else this.#archives.delete(part);
    }
    const { artifact, parts } = sandbox;
    if (parts === undefined) return;
    const uses = (this.#lists.get(artifact)?.uses ?? 0) + change;
    if (uses > 0) this.#lists.set(artifact, { parts, uses });
    else this.#lists.delete(artifact);
  }

  /** Whether a revision uses this archive. */
  names(archive: Digest): boolean {
    return this.#archives.has(archive);
  }

  archives(): Iterable<Digest> {
    return this.#archives.keys();
  }

  /** Returns the parts of an artifact, or undefined if it is one archive or no revision uses it. */
  listOf(artifact: Digest): readonly Digest[] | undefined {
    return this.#lists.get(artifact)?.parts;
  }
}
