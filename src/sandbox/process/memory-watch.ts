/** Ends sandboxes that use more memory than they may, before their host runs out of it. Many of them fit on a host because most use little. */
import { sharedOnce, usageOf } from './memory.ts';

const LOOK_EVERY_MS = 1_000;
/** Sandboxes looked at before other work gets its turn. */
const SLICE = 16;

export interface Watched {
  /** Its first process. */
  readonly pid: number;
  readonly limitMiB: number;
  /** The kernel's count of its MiB. Undefined: its processes are searched among all of the host. */
  readonly count: (() => number) | undefined;
  readonly onOver: (usedMiB: number) => void;
}

export class MemoryWatch {
  readonly #watched = new Set<Watched>();
  #isPlanned = false;

  /** @returns ends the watch */
  add(watched: Watched): () => void {
    this.#watched.add(watched);
    this.#plan();
    return () => void this.#watched.delete(watched);
  }

  #plan(): void {
    if (this.#isPlanned) return;
    this.#isPlanned = true;
    setTimeout(() => void this.#look(), LOOK_EVERY_MS).unref();
  }

  async #look(): Promise<void> {
    const uncounted = [...this.#watched].filter(({ count }) => count === undefined);
    // It fails while the worker has no descriptor left, and is tried again.
    const usage = await usageOf(new Set(uncounted.map(({ pid }) => pid))).catch(() => undefined);
    let looked = 0;
    for (const { pid, limitMiB, count, onOver } of this.#watched) {
      const found = usage?.get(pid);
      const usedMiB = count?.() ?? (found && found.residentMiB > limitMiB ? sharedOnce(found) : 0);
      if (usedMiB > limitMiB) onOver(usedMiB);
      if (++looked % SLICE === 0) await new Promise<void>((next) => setImmediate(next));
    }
    this.#isPlanned = false;
    if (this.#watched.size > 0) this.#plan();
  }
}
