/**
 * Decides about a worker's paused sandboxes and templates: which sandbox a create command resumes, and which
 * ones are evicted (docs/internals/adr/0033-paused-sandboxes.md). A paused sandbox is frozen in memory, which
 * saves the next start its boot. A template is a process that has loaded a revision, and from which sandboxes
 * are cloned. worker-core.ts calls this class.
 *
 *   PC1  A create resumes only a sandbox that was started for the same revision, with the same specification.
 *   PC2  Paused sandboxes use only the memory and the sandbox slots that running ones leave.
 *   PC3  The least valuable one is evicted first. The value is the boot time saved, times the uses, per MiB
 *        and per time since the last use.
 *   PC4  Paused sandboxes leave a reserve of the host's memory, which other workers and programs use too, and
 *        room for the starts.
 *   PC5  A template counts as a paused sandbox that each clone uses, and that no create resumes.
 *   PC6  On a measured host, a template with running clones is not evicted for memory. They keep its pages,
 *        and the next clone would load a copy.
 */
import type { RevisionId, SandboxId } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';
import { canonicalSpec } from '../model/canonical.ts';
import type { CreateSandbox } from '../model/messages/command.ts';
import type { MemoryRoom } from '../model/messages/memory-room.ts';
import { unmeasuredMiB } from '../model/functions/memory.ts';
import type { WorkerCapacity } from '../model/messages/worker-report.ts';
import { roomOf } from './host-room.ts';
import type { HostMemory, StartedTemplate, UnusedCapacity } from './types.ts';

/** After this long, a paused sandbox has half its value (PC3). */
const HALF_VALUE_MS = 60_000;
/** The share of the host's memory that paused sandboxes leave free for other workers and programs (PC4). */
const RESERVE_SHARE = 1 / 10;

/** The processes of a sandbox, which a resume passes on to a new id. */
interface Processes {
  readonly create: CreateSandbox;
  bootMs: number;
  /** The number of uses, which are the start and each resume. */
  uses: number;
  /** The measured memory, or undefined before the first measurement. */
  usedMiB: number | undefined;
}

interface Paused extends Processes {
  readonly revision: RevisionId;
  readonly sinceMs: number;
  readonly isTemplate?: true;
}

export interface Eviction {
  readonly sandbox: SandboxId;
  readonly reason: string;
}

const NONE: readonly Eviction[] = [];

/** Returns the available memory below which paused sandboxes are evicted (PC4). */
export function pauseReserveMiB({ totalMiB }: HostMemory): number {
  return Math.max(limits.pauseReserveMiB, totalMiB * RESERVE_SHARE);
}

export class PauseCache {
  /** The last reading of the host's memory, if the driver measures that. */
  host: HostMemory | undefined;
  readonly #capacity: WorkerCapacity;
  readonly #running = new Map<SandboxId, Processes>();
  /** The expected size in MiB of each sandbox that is booting. */
  readonly #booting = new Map<SandboxId, number>();
  /** The paused sandboxes and templates, in the order of their pauses. */
  readonly #paused = new Map<SandboxId, Paused>();
  /** The MiB of evicted sandboxes that have not exited yet. */
  readonly #evicted = new Map<SandboxId, number>();
  /** No paused sandbox expires before this. */
  #nextExpiryMs = Number.POSITIVE_INFINITY;
  /** Whether the sandboxes may have outgrown the worker's capacity since the last check. */
  #mayBeOverfull = false;

  constructor(capacity: WorkerCapacity) {
    this.#capacity = capacity;
  }

  get nextDueMs(): number {
    return this.#nextExpiryMs;
  }

  /** The host's memory as it is reported to the leader. Memory that an eviction would free counts as free. */
  get room(): MemoryRoom | undefined {
    if (this.host === undefined) return undefined;
    let pausedMiB = sum(this.#evicted.values());
    for (const [, paused] of this.#unused()) pausedMiB += sizeMiBOf(paused);
    const room = roomOf(this.host);
    return { ...room, freeMiB: room.freeMiB + pausedMiB, lastMiB: room.lastMiB + pausedMiB };
  }

  /**
   * Records a create command, and returns the paused sandbox that it resumes, if any. Of several it takes the
   * one that was paused last, so that the others expire if they are not needed.
   */
  create(create: CreateSandbox): SandboxId | undefined {
    let found: SandboxId | undefined;
    for (const [id, paused] of this.#paused)
      if (!paused.isTemplate && create.task === undefined && isSameRevision(paused, create)) found = id;
    const { bootMs = 0, uses = 0, usedMiB } = (found && this.#paused.get(found)) ?? {};
    if (found !== undefined) this.#paused.delete(found);
    else if (!this.#hasTemplateFor(create))
      this.#booting.set(create.sandbox, create.sizeMiB ?? unmeasuredMiB(create.spec));
    this.#running.set(create.sandbox, { create, bootMs, uses: uses + 1, usedMiB });
    this.#mayBeOverfull = true;
    return found;
  }

  /** Call this when a sandbox is ready. `bootMs` is undefined if it was resumed. */
  started(id: SandboxId, bootMs: number | undefined): void {
    const running = this.#running.get(id);
    this.#booting.delete(id);
    if (running !== undefined && bootMs !== undefined) running.bootMs = bootMs;
  }

  measured(id: SandboxId, usedMiB: number): void {
    const processes = this.#running.get(id) ?? this.#paused.get(id);
    if (processes === undefined) return;
    processes.usedMiB = usedMiB;
    this.#mayBeOverfull = true;
  }

  /**
   * Call this when a sandbox is paused. `revision` is passed in because a sandbox that began as the test of a
   * deployment had no revision in its create command.
   */
  pause(id: SandboxId, revision: RevisionId, nowMs: number): void {
    const running = this.#running.get(id);
    if (running === undefined) return;
    const paused = { ...running, revision, sinceMs: nowMs };
    this.#running.delete(id);
    this.#paused.set(id, paused);
    this.#nextExpiryMs = Math.min(this.#nextExpiryMs, expiryOf(paused));
  }

  /** Call this when a clone has started, which counts as a use of its template (PC5). */
  useTemplate({ id, bootMs }: StartedTemplate, clone: SandboxId, nowMs: number): void {
    const create = this.#running.get(clone)?.create;
    if (create === undefined) return;
    const { uses = 0, usedMiB } = this.#paused.get(id) ?? {};
    const { revision } = create;
    const template: Paused = {
      create,
      bootMs,
      uses: uses + 1,
      usedMiB,
      revision,
      sinceMs: nowMs,
      isTemplate: true,
    };
    this.#paused.set(id, template);
    this.#nextExpiryMs = Math.min(this.#nextExpiryMs, expiryOf(template));
    this.#mayBeOverfull = true;
  }

  delete(id: SandboxId): void {
    this.#running.delete(id);
    this.#booting.delete(id);
    this.#paused.delete(id);
  }

  exited(id: SandboxId): void {
    this.#evicted.delete(id);
  }

  takeAll(reason: string): readonly Eviction[] {
    return Array.from(this.#paused.keys(), (id) => this.#take(id, reason));
  }

  takeExpired(nowMs: number): readonly Eviction[] {
    if (nowMs < this.#nextExpiryMs) return NONE;
    const expired: Eviction[] = [];
    this.#nextExpiryMs = Number.POSITIVE_INFINITY;
    for (const [id, paused] of this.#paused) {
      const reason = paused.isTemplate ? 'it was not cloned for a long time' : 'keepPausedMs has passed';
      if (nowMs >= expiryOf(paused)) expired.push(this.#take(id, reason));
      else this.#nextExpiryMs = Math.min(this.#nextExpiryMs, expiryOf(paused));
    }
    return expired;
  }

  /** A running sandbox counts with its reservation, or with its use if that is higher. */
  get unusedCapacity(): UnusedCapacity {
    let { memoryMiB } = this.#capacity;
    for (const { create, usedMiB = 0 } of this.#running.values())
      memoryMiB -= Math.max(create.spec.resources.memoryMiB, usedMiB);
    for (const paused of this.#paused.values()) memoryMiB -= sizeMiBOf(paused);
    return { memoryMiB, sandboxes: this.#capacity.sandboxes - this.#running.size - this.#paused.size };
  }

  /** Evicts until the worker's capacity is enough for all sandboxes (PC2). */
  takeExcess(nowMs: number): readonly Eviction[] {
    if (!this.#mayBeOverfull || this.#paused.size === 0) return NONE;
    this.#mayBeOverfull = false;
    const { sandboxes: freeSlots, memoryMiB: freeMiB } = this.unusedCapacity;
    const candidates = this.host === undefined || freeSlots < 0 ? this.#paused : this.#unused();
    return this.#takeUntilFree(candidates, freeSlots, freeMiB, nowMs);
  }

  /**
   * Evicts until the host has its reserve (PC4). The memory of evicted sandboxes counts as available, so that
   * a slow shutdown does not evict the others too.
   */
  takeForHost(nowMs: number): readonly Eviction[] {
    if (this.host === undefined || this.#paused.size === 0) return NONE;
    const besideReserveMiB = this.host.availableMiB - pauseReserveMiB(this.host);
    // The start queue runs only a few starts at a time, so the largest one needs room, and not all.
    const besideStartMiB = roomOf(this.host).freeMiB - Math.max(0, ...this.#booting.values());
    const freeMiB = Math.min(besideReserveMiB, besideStartMiB) + sum(this.#evicted.values());
    return this.#takeUntilFree(this.#unused(), 0, freeMiB, nowMs);
  }

  /** Yields the paused sandboxes, and the templates without running clones (PC6). */
  *#unused(): Iterable<readonly [SandboxId, Paused]> {
    let running: ReadonlySet<string> | undefined;
    for (const [id, paused] of this.#paused) {
      if (paused.isTemplate) {
        running ??= new Set(Array.from(this.#running.values(), ({ create }) => templateKeyOf(create)));
        if (running.has(templateKeyOf(paused.create))) continue;
      }
      yield [id, paused];
    }
  }

  #hasTemplateFor(create: CreateSandbox): boolean {
    if (create.spec.clone !== true) return false;
    const key = templateKeyOf(create);
    return [...this.#paused.values()].some((one) => one.isTemplate && templateKeyOf(one.create) === key);
  }

  #takeUntilFree(
    candidates: Iterable<readonly [SandboxId, Paused]>,
    freeSlots: number,
    freeMiB: number,
    nowMs: number,
  ): readonly Eviction[] {
    if (freeSlots >= 0 && freeMiB >= 0) return NONE;
    const excess: Eviction[] = [];
    const byValue = [...candidates].sort(([, a], [, b]) => valueOf(a, nowMs) - valueOf(b, nowMs));
    for (const [id, paused] of byValue) {
      if (freeSlots >= 0 && freeMiB >= 0) break;
      excess.push(this.#take(id, freeMiB < 0 ? 'its memory is needed' : 'its sandbox slot is needed'));
      freeSlots++;
      freeMiB += sizeMiBOf(paused);
    }
    return excess;
  }

  #take(sandbox: SandboxId, reason: string): Eviction {
    const paused = this.#paused.get(sandbox);
    if (paused !== undefined) this.#evicted.set(sandbox, sizeMiBOf(paused));
    this.#paused.delete(sandbox);
    return { sandbox, reason };
  }
}

/**
 * Whether the create may resume this sandbox (PC1). Earlier releases could assign a revision's id twice, so
 * the id alone is not enough.
 */
function isSameRevision({ revision, create: first }: Paused, create: CreateSandbox): boolean {
  return (
    revision === create.revision &&
    first.name === create.name &&
    first.number === create.number &&
    first.isLimited === create.isLimited &&
    canonicalSpec(first.spec) === canonicalSpec(create.spec)
  );
}

/**
 * Returns a key that is the same for a template and its clones. It uses the revision's number, because the
 * test of a deployment has no revision id yet. A task, which runs a command, is never a clone.
 */
const templateKeyOf = ({ name, number, task }: CreateSandbox): string =>
  task === undefined ? `${name}/${number}` : '';

const sum = (sizes: Iterable<number>): number => [...sizes].reduce((total, size) => total + size, 0);

const expiryOf = ({ sinceMs, create, isTemplate }: Paused): number =>
  sinceMs + Math.max(create.spec.keepPausedMs ?? 0, isTemplate ? limits.templateIdleMs : 0);

const sizeMiBOf = ({ usedMiB, create }: Paused): number =>
  Math.max(1, usedMiB ?? create.spec.resources.memoryMiB);

/**
 * Returns the value of keeping a paused sandbox: boot time saved, times uses, per MiB and per time since the
 * last use. The lowest is evicted first (PC3).
 */
function valueOf(paused: Paused, nowMs: number): number {
  const { bootMs, uses, sinceMs } = paused;
  return (Math.max(1, bootMs) * uses) / (sizeMiBOf(paused) * (nowMs - sinceMs + HALF_VALUE_MS));
}
