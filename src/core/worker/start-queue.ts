/**
 * Which of a worker's starts run now. Starts that share the cores all finish late, and in a large burst they all time out.
 *
 *   SQ1  about one start per core runs at a time;
 *   SQ2  functions take turns, in the order of their arrival, and each function's starts begin oldest first;
 *   SQ3  a start that only waits, as for a database, gives up its slot;
 *   SQ4  a start that computes for long, or for ever, counts for less as it ages, and one function never holds all slots;
 *   SQ5  work that no request waits for may begin only while no start is queued.
 */
import type { FunctionName, SandboxId } from '../../lib/ids.ts';

/** SQ1: a start also waits briefly for the kernel and for its worker. One more slot keeps the cores busy meanwhile. */
const SPARE_SLOTS = 1;
/** SQ3: consecutive samples without a runnable thread. */
const IDLE_SAMPLES = 2;
/** SQ4: a start counts fully for this long, half at 16 times this age, and a quarter at 256 times. */
const FULL_WEIGHT_MS = 1_000;
const AGEING = -1 / 4;

interface RunningStart {
  readonly name: FunctionName;
  readonly beganMs: number;
  idleSamples: number;
}

export class StartQueue {
  readonly #slots: number;
  /** In the order of their turns. No set is empty. */
  readonly #queued = new Map<FunctionName, Set<SandboxId>>();
  readonly #running = new Map<SandboxId, RunningStart>();

  constructor(cores: number) {
    this.#slots = cores + SPARE_SLOTS;
  }

  get isEmpty(): boolean {
    return this.#queued.size === 0;
  }

  /** The starts that hold a slot. */
  get running(): readonly SandboxId[] {
    return [...this.#running.keys()];
  }

  add(sandbox: SandboxId, name: FunctionName): void {
    this.#queued.set(name, (this.#queued.get(name) ?? new Set<SandboxId>()).add(sandbox));
  }

  /** Its start has ended, or was canceled. */
  remove(sandbox: SandboxId, name: FunctionName): void {
    this.#running.delete(sandbox);
    const queued = this.#queued.get(name);
    if (queued?.delete(sandbox) === true && queued.size === 0) this.#queued.delete(name);
  }

  /** SQ3. @param isRunnable one of its threads uses a core or waits for one */
  onSample(sandbox: SandboxId, isRunnable: boolean): void {
    const start = this.#running.get(sandbox);
    if (start === undefined) return;
    start.idleSamples = isRunnable ? 0 : start.idleSamples + 1;
    if (start.idleSamples >= IDLE_SAMPLES) this.#running.delete(sandbox);
  }

  /** @returns the starts that begin now */
  admit(nowMs: number): readonly SandboxId[] {
    const admitted: SandboxId[] = [];
    // A function that is moved to the end of the map is visited again.
    for (const [name, queued] of this.#queued) {
      if (!this.#hasSlot(nowMs)) break;
      const [sandbox] = queued;
      if (sandbox === undefined || this.#hasItsShare(name)) continue;
      queued.delete(sandbox);
      this.#queued.delete(name);
      if (queued.size > 0) this.#queued.set(name, queued);
      this.#running.set(sandbox, { name, beganMs: nowMs, idleSamples: 0 });
      admitted.push(sandbox);
    }
    return admitted;
  }

  /** SQ5. */
  hasSpareCore(): boolean {
    return this.isEmpty && this.#running.size < this.#slots - SPARE_SLOTS;
  }

  #hasSlot(nowMs: number): boolean {
    let load = 0;
    for (const { beganMs } of this.#running.values())
      load += Math.max(1, (nowMs - beganMs) / FULL_WEIGHT_MS) ** AGEING;
    return load + 1 <= this.#slots;
  }

  #hasItsShare(name: FunctionName): boolean {
    let count = 0;
    for (const start of this.#running.values()) if (start.name === name) count++;
    return count >= this.#slots - SPARE_SLOTS;
  }
}
