/**
 * The use of one quota. A quota limits the sandboxes, memory and CPU of all functions whose names begin with
 * a prefix. This class adds up the sandboxes that count towards it, and lists the revisions that wait for
 * room in it. It decides nothing: quotas.ts creates one for each quota, and has the rules.
 *
 * A quota and a worker are both pools of room, and have the same members `used`, `allocated`, `promise`,
 * `wouldFit` and `couldTake`. So one search for sandboxes to stop (victims.ts) serves both.
 */
import { SANDBOX_RESOURCES, type QuotaLimits, type SandboxResource } from '../../model/cluster/quota.ts';
import type { ResourceSpec } from '../../model/functions/resources.ts';
import { take, type Room } from '../room.ts';

interface Sized {
  readonly resources: ResourceSpec;
}

/**
 * A revision's wait for room. `has` is the number of its ready and starting sandboxes, which has not changed
 * since `sinceMs`. `resource` is the one that is lacking.
 */
interface Wait {
  readonly sinceMs: number;
  readonly has: number;
  readonly resource: SandboxResource;
}

const EMPTY: Readonly<Room> = { cpuMillis: 0, memoryMiB: 0, sandboxes: 0 };

/** One quota's limits, use and waiting list. */
export class QuotaPool<Sandbox extends Sized, Revision> {
  readonly prefix: string;
  readonly limits: QuotaLimits = {};
  readonly #placed = new Set<Sandbox>();
  readonly placed: ReadonlySet<Sandbox> = this.#placed;
  readonly used: Readonly<Room> = { ...EMPTY };
  /** The use, plus the room that is kept for waiting revisions while other sandboxes exit (promises.ts). */
  readonly allocated: Readonly<Room> = { ...EMPTY };
  readonly #waiting = new Map<Revision, Wait>();
  /** The revisions that wait for room, the longest wait first. */
  readonly waiting: ReadonlyMap<Revision, Wait> = this.#waiting;

  constructor(prefix: string) {
    this.prefix = prefix;
  }

  /** Whether the quota limits any resource of sandboxes. It may limit only functions or queued calls. */
  get limitsSandboxes(): boolean {
    return SANDBOX_RESOURCES.some((name) => this.limits[name] !== undefined);
  }

  /** Adds a sandbox to the use, or with -1 removes it. */
  count(sandbox: Sandbox, times: 1 | -1): void {
    if (times === 1) this.#placed.add(sandbox);
    else this.#placed.delete(sandbox);
    take(this.used, sandbox.resources, times);
    take(this.allocated, sandbox.resources, times);
  }

  /** Keeps room for one sandbox of a waiting revision, or with -1 releases it. */
  promise(resources: ResourceSpec, sandboxes: 1 | -1): void {
    take(this.allocated, resources, sandboxes);
  }

  /**
   * Records that a revision waits. If its number of sandboxes has changed, it goes to the end of the line.
   */
  wait(revision: Revision, wait: Wait): void {
    const known = this.#waiting.get(revision);
    if (known?.has !== wait.has) {
      this.#waiting.delete(revision);
      this.#waiting.set(revision, wait);
    } else if (known.resource !== wait.resource)
      this.#waiting.set(revision, { ...known, resource: wait.resource });
  }

  endWait(revision: Revision): void {
    this.#waiting.delete(revision);
  }

  /**
   * Returns the first resource that this use has above its limit, or undefined.
   * @param added the resources of a further sandbox to count with it
   */
  exceeded(use: Readonly<Room>, added?: ResourceSpec): SandboxResource | undefined {
    const after = { ...use };
    if (added !== undefined) take(after, added, 1);
    return SANDBOX_RESOURCES.find((name) => after[name] > (this.limits[name] ?? Number.POSITIVE_INFINITY));
  }

  /** Whether one more such sandbox would fit if this much were allocated. */
  wouldFit({ resources }: Sized, allocated: Readonly<Room>): boolean {
    return this.exceeded(allocated, resources) === undefined;
  }

  /** Whether the request fits the empty quota, so that withdrawals could make room for it. */
  couldTake(request: Sized): boolean {
    return this.wouldFit(request, EMPTY);
  }
}
