/**
 * Which of a worker's starts run now. Starts that share the cores all finish late, and in a large burst they all time out.
 *
 *   SQ1  about one start per core runs at a time;
 *   SQ2  revisions take turns, in the order of their arrival, and each revision's starts begin oldest first;
 *   SQ3  a start that only waits, as for a database, gives up its slot, and counts again when it computes;
 *   SQ4  a start that computes for long, or for ever, counts for less as it ages, and one revision never holds all slots;
 *   SQ5  work that no request waits for may begin only while no start is queued.
 */
import type { SandboxId } from '../../lib/ids.ts';
import type { CreateSandbox } from '../model/command.ts';

/** SQ1: a start also waits briefly for the kernel and for its worker. One more slot keeps the cores busy meanwhile. */
const SPARE_SLOTS = 1;
/** SQ3: consecutive samples without a runnable thread. */
const IDLE_SAMPLES = 2;
/** SQ3: waiting starts are sampled in turns, this many at a time, because a sample reads two files per thread. */
const WAITING_SAMPLED = 8;
/** SQ4: a start counts fully for this long, half at 16 times this age, and a quarter at 256 times. */
const FULL_WEIGHT_MS = 1_000;
const AGEING = -1 / 4;

type Start = Pick<CreateSandbox, 'sandbox' | 'name' | 'number'>;

/** A trial has no revision id yet, but it has its number. */
const revisionOf = ({ name, number }: Start): string => `${name}/${number}`;

interface RunningStart {
  readonly revision: string;
  readonly beganMs: number;
  idleSamples: number;
}

export class StartQueue {
  readonly #slots: number;
  /** In the order of their turns. No set is empty. */
  readonly #queued = new Map<string, Set<SandboxId>>();
  readonly #running = new Map<SandboxId, RunningStart>();
  /** SQ3: begun, but without a slot. In the order of their last samples. */
  readonly #waiting = new Map<SandboxId, RunningStart>();

  constructor(cores: number) {
    this.#slots = cores + SPARE_SLOTS;
  }

  get isEmpty(): boolean {
    return this.#queued.size === 0;
  }

  /** The starts that hold a slot, and the waiting ones that were sampled longest ago. */
  get toSample(): readonly SandboxId[] {
    return [...this.#running.keys(), ...[...this.#waiting.keys()].slice(0, WAITING_SAMPLED)];
  }

  add(start: Start): void {
    const revision = revisionOf(start);
    this.#queued.set(revision, (this.#queued.get(revision) ?? new Set<SandboxId>()).add(start.sandbox));
  }

  /** Its start has ended, or was canceled. */
  remove(start: Start): void {
    const revision = revisionOf(start);
    this.#running.delete(start.sandbox);
    this.#waiting.delete(start.sandbox);
    const queued = this.#queued.get(revision);
    if (queued?.delete(start.sandbox) === true && queued.size === 0) this.#queued.delete(revision);
  }

  /** SQ3. @param isRunnable one of its threads uses a core or waits for one */
  onSample(sandbox: SandboxId, isRunnable: boolean): void {
    const start = this.#running.get(sandbox) ?? this.#waiting.get(sandbox);
    if (start === undefined) return;
    start.idleSamples = isRunnable ? 0 : start.idleSamples + 1;
    this.#running.delete(sandbox);
    this.#waiting.delete(sandbox);
    (start.idleSamples < IDLE_SAMPLES ? this.#running : this.#waiting).set(sandbox, start);
  }

  /** @returns the starts that begin now */
  admit(nowMs: number): readonly SandboxId[] {
    const admitted: SandboxId[] = [];
    // A revision that is moved to the end of the map is visited again.
    for (const [revision, queued] of this.#queued) {
      if (!this.#hasSlot(nowMs)) break;
      const [sandbox] = queued;
      if (sandbox === undefined || this.#hasItsShare(revision)) continue;
      queued.delete(sandbox);
      this.#queued.delete(revision);
      if (queued.size > 0) this.#queued.set(revision, queued);
      this.#running.set(sandbox, { revision, beganMs: nowMs, idleSamples: 0 });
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

  #hasItsShare(revision: string): boolean {
    let count = 0;
    for (const start of this.#running.values()) if (start.revision === revision) count++;
    return count >= this.#slots - SPARE_SLOTS;
  }
}
