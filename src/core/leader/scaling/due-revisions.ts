/** Revisions whose scale may change without a new event. One that rests is decided less often, until something happens to it. */
import type { RevisionId } from '../../../lib/ids.ts';

/** Nothing but time can change its scale, and that is counted in seconds. */
const REST_MS = 1_000;

export class DueRevisions {
  readonly #dueMs = new Map<RevisionId, number>();

  get size(): number {
    return this.#dueMs.size;
  }

  add(id: RevisionId): void {
    this.#dueMs.set(id, 0);
  }

  rest(id: RevisionId, nowMs: number): void {
    this.restUntil(id, nowMs + REST_MS);
  }

  restUntil(id: RevisionId, dueMs: number): void {
    this.#dueMs.set(id, dueMs);
  }

  delete(id: RevisionId): void {
    this.#dueMs.delete(id);
  }

  *due(nowMs: number): Generator<RevisionId> {
    for (const [id, dueMs] of this.#dueMs) if (dueMs <= nowMs) yield id;
  }
}
