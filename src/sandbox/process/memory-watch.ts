/** Ends sandboxes that use more memory than they may, before their host runs out of it. Many of them fit on a host because most use little. */
import type { HostMemory } from '../../core/worker/types.ts';
import { hostMemory } from './host-memory.ts';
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
  readonly onMeasured: (usedMiB: number) => void;
  /** Its memory cannot grow, so it is measured once more and then left out. */
  readonly isPaused: () => boolean;
}

export class MemoryWatch {
  /** Called after each look while a sandbox is paused. */
  onHostMemory: (memory: HostMemory) => void = () => undefined;
  readonly #watched = new Set<Watched>();
  /** Those that were paused at the last look. */
  readonly #paused = new WeakSet<Watched>();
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
    const due = [...this.#watched].filter((watched) => !(this.#paused.has(watched) && watched.isPaused()));
    const uncounted = due.filter(({ count }) => count === undefined);
    // It fails while the worker has no descriptor left, and is tried again.
    const usage = await usageOf(new Set(uncounted.map(({ pid }) => pid))).catch(() => undefined);
    let looked = 0;
    for (const watched of due) {
      if (!this.#watched.has(watched)) continue;
      const { pid, limitMiB, count, onOver, onMeasured, isPaused } = watched;
      if (isPaused()) this.#paused.add(watched);
      else this.#paused.delete(watched);
      const found = usage?.get(pid);
      const usedMiB =
        count?.() ?? (found && found.residentMiB > limitMiB ? sharedOnce(found) : (found?.residentMiB ?? 0));
      if (usedMiB > limitMiB) onOver(usedMiB);
      else if (usedMiB > 0) onMeasured(usedMiB);
      if (++looked % SLICE === 0) await new Promise<void>((next) => setImmediate(next));
    }
    const host = [...this.#watched].some(({ isPaused }) => isPaused()) ? hostMemory() : undefined;
    if (host !== undefined) this.onHostMemory(host);
    this.#isPlanned = false;
    if (this.#watched.size > 0) this.#plan();
  }
}
