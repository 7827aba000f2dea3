/** Revisions whose scale may change without a new event. Those that are awake are due in every round. The others cost nothing until they wake. */
import type { RevisionId } from '../../../lib/ids.ts';

const SLOT_MS = 250;

const slotOf = (ms: number): number => Math.floor(ms / SLOT_MS);

export class DueRevisions {
  readonly #awake = new Set<RevisionId>();
  readonly #wakeMs = new Map<RevisionId, number>();
  /** The sleeping ones, by the slot in which they wake. */
  readonly #slots = new Map<number, Set<RevisionId>>();
  /** No earlier slot has any. */
  #firstSlot: number = Number.POSITIVE_INFINITY;

  get size(): number {
    return this.#awake.size + this.#wakeMs.size;
  }

  has(id: RevisionId): boolean {
    return this.#awake.has(id) || this.#wakeMs.has(id);
  }

  /** Undefined: it does not sleep. */
  wakeMs(id: RevisionId): number | undefined {
    return this.#wakeMs.get(id);
  }

  add(id: RevisionId): void {
    if (this.#awake.has(id)) return;
    this.#endSleep(id);
    this.#awake.add(id);
  }

  sleepUntil(id: RevisionId, wakeMs: number): void {
    this.delete(id);
    const slot = slotOf(wakeMs);
    this.#wakeMs.set(id, wakeMs);
    this.#slots.set(slot, (this.#slots.get(slot) ?? new Set()).add(id));
    this.#firstSlot = Math.min(this.#firstSlot, slot);
  }

  delete(id: RevisionId): void {
    if (!this.#awake.delete(id)) this.#endSleep(id);
  }

  /** Wakes those whose time has come. @returns all that are awake */
  due(nowMs: number): ReadonlySet<RevisionId> {
    for (let slot = this.#firstSlot; slot <= slotOf(nowMs); slot++) {
      this.#firstSlot = slot;
      for (const id of this.#slots.get(slot) ?? []) if ((this.#wakeMs.get(id) ?? 0) <= nowMs) this.add(id);
    }
    return this.#awake;
  }

  #endSleep(id: RevisionId): void {
    const wakeMs = this.#wakeMs.get(id);
    if (wakeMs === undefined) return;
    this.#wakeMs.delete(id);
    const others = this.#slots.get(slotOf(wakeMs));
    others?.delete(id);
    if (others?.size === 0) this.#slots.delete(slotOf(wakeMs));
  }
}
