/**
 * Sets the scores by which the kernel chooses a jail to kill on a full host. core/worker/kill-score.ts has
 * the rules.
 */
import { unmeasuredMiB } from '../../../core/model/functions/memory.ts';
import { KILLED_FIRST, shielded } from '../../../core/worker/kill-score.ts';
import type { StartRequest } from '../../../ports/sandbox-driver.ts';
import type { MemoryWatch } from './memory-watch.ts';
import type { OomKiller } from './oom-killer.ts';

interface Jailed {
  readonly place?: { readonly oomKiller?: Pick<OomKiller, 'setScore'> } | undefined;
}

type Memory = Pick<MemoryWatch, 'refresh' | 'usableMiB'>;

export class KillOrder {
  readonly #memory: Memory;
  readonly #active = new Map<Jailed, { readonly score: number; readonly usedMiB: number }>();
  /** The kernel must kill these before any active one. */
  readonly #risky = new Set<Jailed>();

  constructor(memory: Memory) {
    this.#memory = memory;
  }

  /** Call this before the sandbox runs any code. */
  begin(sandbox: Jailed, { trial, task, sizeMiB, spec }: StartRequest): void {
    const isDeployment = trial === true || task?.kind === 'release';
    if (!isDeployment && (sizeMiB ?? unmeasuredMiB(spec)) <= (this.#memory.refresh() ?? Infinity)) return;
    this.#risky.add(sandbox);
    if (this.#risky.size === 1) for (const other of this.#active.keys()) this.#apply(other);
  }

  /** A command stays first until its exit. The others' scores return with their next measurements. */
  started(sandbox: Jailed, { task }: StartRequest): void {
    if (task === undefined || task.kind === 'process') this.#risky.delete(sandbox);
  }

  /** @param score by its rank; undefined: it starts, is paused or stops */
  measured(sandbox: Jailed, score: number | undefined, usedMiB: number): void {
    if (score === undefined || this.#risky.has(sandbox)) this.#active.delete(sandbox);
    else this.#active.set(sandbox, { score, usedMiB });
    this.#apply(sandbox);
  }

  forget(sandbox: Jailed): void {
    this.#active.delete(sandbox);
    this.#risky.delete(sandbox);
  }

  #apply(sandbox: Jailed): void {
    const { score = KILLED_FIRST, usedMiB } = this.#active.get(sandbox) ?? {};
    const isShielded = usedMiB !== undefined && this.#risky.size > 0;
    sandbox.place?.oomKiller?.setScore(
      isShielded ? shielded(score, usedMiB / this.#memory.usableMiB) : score,
    );
  }
}
