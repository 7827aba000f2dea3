/**
 * Notices that a sandbox has met a limit of its memory or its files, and names the remedy in its log, once
 * for each limit.
 */
import type { SandboxSpec } from '../../../core/model/function.ts';
import { memoryLimitOf, scratchMiBOf } from '../../../core/model/functions/memory.ts';
import { heapFlags, type Heap } from './heap-sizes.ts';
import type { Enclosure } from '../place.ts';

const NO_SPACE = /no space left on device|database or disk is full/i;
const FULL_HEAP = /OutOfMemoryError: (?:Java heap space|GC overhead)|JavaScript heap out of memory/;
const AT_MEMORY_LIMIT = /memoryLimitMiB is \d+/;
/** Programs remove a file that they could not finish, so a look rarely finds the space completely full. */
const NEARLY_FULL = 0.9;
/** An upload is often spooled, copied and converted. Space that stays empty costs nothing. */
const SCRATCH_GROWTH = 4;

type Limit = 'scratch' | 'heap' | 'mapped';

export interface LimitedSandbox {
  readonly spec: SandboxSpec;
  readonly heap: Heap;
  readonly place: Pick<Enclosure, 'usedMiB' | 'rereadMiB'> & {
    /** Undefined: it has no jail. */
    readonly written?: { readonly usedShare: number } | undefined;
  };
  /** Its mapped files, as far as they are in memory. */
  readonly mappedMiB: () => number;
  /** False for a start and a task. */
  readonly isServing: () => boolean;
  readonly log: (line: string) => void;
}

export class LimitHints {
  readonly #sandbox: LimitedSandbox;
  readonly #limitMiB: number;
  readonly #logged = new Map<Limit, string>();
  /** The kernel's count when its mapped files first filled its limit. */
  #rereadBeforeMiB: number | undefined;

  constructor(sandbox: LimitedSandbox) {
    this.#sandbox = sandbox;
    this.#limitMiB = memoryLimitOf(sandbox.spec);
  }

  get logged(): readonly string[] {
    return [...this.#logged.values()];
  }

  onOutput(text: string): void {
    const { spec, heap, place } = this.#sandbox;
    if (place.written === undefined) return;
    if (NO_SPACE.test(text))
      this.#onFullScratch(spec.volumes === undefined ? '' : 'unless a volume is full, ');
    else if (FULL_HEAP.test(text) && heap === 'sized')
      this.#logOnce(
        'heap',
        `its heap is full; unless you set its size, or a script replaces NODE_OPTIONS or JAVA_TOOL_OPTIONS, it follows memoryLimit; ${this.#memoryRemedy()}`,
      );
  }

  /** Call this once a second, and at its end. */
  look(): void {
    if ((this.#sandbox.place.written?.usedShare ?? 0) >= NEARLY_FULL) this.#onFullScratch('');
    if (this.#logged.has('mapped') || !this.#keepsRereading()) return;
    this.#logOnce(
      'mapped',
      `its mapped files, such as a model, do not fit into ${this.#limitMiB} MiB, and are read from the disk again and again; raise memoryLimit by their size: --set memoryLimit=SIZE`,
    );
  }

  /** @param reason of its end */
  withRemedy(reason: string): string {
    if (!AT_MEMORY_LIMIT.test(reason)) return reason;
    const general = `${reason}; ${this.#memoryRemedy()}`;
    if (this.#sandbox.heap !== 'own') return general;
    const { node, java } = heapFlags(this.#limitMiB);
    return `${general}; baton does not size this program's heap, so give Node ${node}, or Java ${java}`;
  }

  #memoryRemedy(): string {
    const raise = `raise it with --set memoryLimit=${2 * this.#limitMiB}Mi`;
    return this.#sandbox.isServing() ? `${raise}, or limit parallel requests with --concurrency` : raise;
  }

  /** Below its limit, it is the host that drops its files, and a higher limit would not help. */
  #keepsRereading(): boolean {
    const { place, mappedMiB } = this.#sandbox;
    const leastMiB = (1 - NEARLY_FULL) * this.#limitMiB;
    if (mappedMiB() < leastMiB) return false;
    const residentMiB = mappedMiB() + (place.usedMiB?.() ?? 0);
    if (residentMiB < NEARLY_FULL * this.#limitMiB) return false;
    const rereadMiB = place.rereadMiB?.() ?? 0;
    this.#rereadBeforeMiB ??= rereadMiB;
    return rereadMiB - this.#rereadBeforeMiB > mappedMiB();
  }

  #onFullScratch(doubt: string): void {
    const scratchMiB = scratchMiBOf(this.#sandbox.spec);
    const largerMiB = SCRATCH_GROWTH * scratchMiB;
    const limitMiB = largerMiB + Math.max(this.#limitMiB - scratchMiB, Math.ceil(this.#limitMiB / 2));
    this.#logOnce(
      'scratch',
      `${doubt}its ${scratchMiB} MiB of scratch space are full or nearly so, and count as memory; add --scratch ${largerMiB}Mi --set memoryLimit=${limitMiB}Mi, or write to a volume`,
    );
  }

  #logOnce(limit: Limit, text: string): void {
    if (this.#logged.has(limit)) return;
    const line = `baton: ${text}`;
    this.#logged.set(limit, line);
    this.#sandbox.log(line);
  }
}
