/** The memory that a worker's driver has last measured for each sandbox. */
import type { RevisionId, SandboxId } from '../../lib/ids.ts';
import type { SandboxStatus } from '../model/sandbox.ts';
import type { MemoryUsage } from '../model/worker-report.ts';

const REPORT_EVERY_MS = 3_000;

export class SandboxMemory {
  readonly #usedMiB = new Map<SandboxId, number>();
  #reportedMs = Number.NEGATIVE_INFINITY;

  get totalMiB(): number {
    let total = 0;
    for (const usedMiB of this.#usedMiB.values()) total += usedMiB;
    return total;
  }

  measured(id: SandboxId, usedMiB: number): void {
    this.#usedMiB.set(id, usedMiB);
  }

  forget(id: SandboxId): void {
    this.#usedMiB.delete(id);
  }

  /** Undefined: it was reported recently, or nothing is measured. */
  takeUsage(sandboxes: ReadonlyMap<SandboxId, SandboxStatus>, nowMs: number): MemoryUsage | undefined {
    if (this.#usedMiB.size === 0 || nowMs - this.#reportedMs < REPORT_EVERY_MS) return undefined;
    this.#reportedMs = nowMs;
    const sums = new Map<RevisionId, number>();
    for (const [id, usedMiB] of this.#usedMiB) {
      const status = sandboxes.get(id);
      // A resumed sandbox has a new id.
      if (status === undefined) this.#usedMiB.delete(id);
      else if (!status.trial && status.task === undefined && status.state !== 'paused')
        sums.set(status.revision, (sums.get(status.revision) ?? 0) + usedMiB);
    }
    return { revisions: [...sums.keys()], mebibytes: Array.from(sums.values(), Math.ceil) };
  }
}
