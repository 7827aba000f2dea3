/**
 * Derives the CPU use of a worker's sandboxes from the counters of their CPU time. reporter.ts adds its sum
 * for each revision to some heartbeats.
 */
import type { RevisionId, SandboxId } from '../../lib/ids.ts';
import type { SandboxStatus } from '../model/sandbox.ts';
import type { CpuUsage } from '../model/messages/worker-report.ts';

interface Measured {
  readonly usedMs: number;
  readonly atMs: number;
  /** A moving average of the cores in use, in which each earlier second counts half as much. */
  readonly cores: number;
}

export class SandboxCpu {
  readonly #measured = new Map<SandboxId, Measured>();

  /**
   * Records a sandbox's counter. Call this about once a second. A counter falls if a process has left the
   * sandbox.
   */
  measured(id: SandboxId, usedMs: number, nowMs: number): void {
    const before = this.#measured.get(id);
    if (before?.atMs === nowMs) return;
    const cores = before && (before.cores + Math.max(0, usedMs - before.usedMs) / (nowMs - before.atMs)) / 2;
    this.#measured.set(id, { usedMs, atMs: nowMs, cores: cores ?? 0 });
  }

  /**
   * Returns the use of each revision, and forgets the sandboxes that have ended. Sandboxes without a
   * revision, which test a deployment or run a command, count for the revision 0.
   * @param cores the number of cores that the worker's sandboxes can use
   */
  usage(sandboxes: ReadonlyMap<SandboxId, SandboxStatus>, cores: number): CpuUsage {
    const sums = new Map<RevisionId, number>();
    for (const [id, measured] of this.#measured) {
      const status = sandboxes.get(id);
      const millis = Math.round(1_000 * measured.cores);
      if (status === undefined) this.#measured.delete(id);
      else if (millis > 0 && status.state !== 'paused')
        sums.set(status.revision, (sums.get(status.revision) ?? 0) + millis);
    }
    return { cores, revisions: [...sums.keys()], millis: [...sums.values()] };
  }
}
