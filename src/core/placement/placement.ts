/**
 * Which worker starts a sandbox: filter, then score (docs/internals/adr/0009-placement.md).
 *
 *   PL1  a worker is never given more reservations than its capacity, nor a sandbox whose size its host does not have free;
 *   PL2  nothing is placed on a worker that is cordoned, does not report, or lacks a label of the selector;
 *   PL3  the choice is a function of what is passed in: the workers in their order, the turn, and the generator;
 *   PL4  a choice scores at most SCORED workers, however many there are, and then only those in a less crowded failure domain;
 *   PL5  the strategies that spread sandboxes avoid a worker whose starts are queued;
 *   PL6  failure domains (spread.ts) count before any score or bonus.
 *
 * The scores are kube-scheduler's, over CPU and memory as they would be after the placement, without its rounding to
 * whole numbers: 50 mCPU on a machine of 64 cores would not move them.
 */
import type { Prng } from '../../lib/prng.ts';
import type { ResourceSpec } from '../model/resources.ts';
import { fits, type Candidate, type FitRequest } from './filter.ts';
import type { Spread } from './spread.ts';

/** Where a function's round begins the next time. */
export interface Turn {
  next: number;
}

/** kube-scheduler's minFeasibleNodesToFind: more candidates cost more time and hardly improve the choice. */
export const SCORED = 100;
/** Draws before a random choice looks at all workers. */
const DRAWS = 16;
const BEST = 100;
/** Half of a worker's capacity: so much fuller one may be that has the image. */
const IMAGE_BONUS = BEST / 2;
/** PL5: each round of starts that a new one would wait for costs as much as a tenth of the worker's capacity. */
const ROUND_PENALTY = BEST / 10;
/** Workers do not report their cores. This is the default capacity per core. */
const CPU_MILLIS_PER_CORE = 4_000;

/** LeastAllocated: the mean free share, 0 to 100. */
export function leastAllocated(candidate: Candidate, request: ResourceSpec): number {
  return BEST - mostAllocated(candidate, request);
}

/** MostAllocated: the mean used share, 0 to 100. */
export function mostAllocated(candidate: Candidate, request: ResourceSpec): number {
  return (BEST * (cpuShare(candidate, request) + memoryShare(candidate, request))) / 2;
}

/** NodeResourcesBalancedAllocation: 100 less the standard deviation of the two shares. */
export function balancedAllocation(candidate: Candidate, request: ResourceSpec): number {
  return BEST * (1 - Math.abs(cpuShare(candidate, request) - memoryShare(candidate, request)) / 2);
}

/** A worker without any of a resource counts as full of it. */
const share = (used: number, capacity: number): number => (capacity === 0 ? 1 : Math.min(1, used / capacity));

const cpuShare = ({ allocated, capacity }: Candidate, request: ResourceSpec): number =>
  share(allocated.cpuMillis + request.cpuMillis, capacity.cpuMillis);

const memoryShare = ({ allocated, capacity }: Candidate, request: ResourceSpec): number =>
  share(allocated.memoryMiB + request.memoryMiB, capacity.memoryMiB);

const roundsAhead = ({ backlog = 0, capacity }: Candidate): number =>
  Math.floor(backlog / Math.max(1, capacity.cpuMillis / CPU_MILLIS_PER_CORE));

const emptyAndEven = (candidate: Candidate, request: ResourceSpec): number =>
  leastAllocated(candidate, request) +
  balancedAllocation(candidate, request) -
  ROUND_PENALTY * roundsAhead(candidate);

interface Cursor {
  at: number;
}

/** What a strategy chooses among, and what it continues from. */
export interface Choice<T extends Candidate> {
  /** One at least, in an order that only grows at its end. */
  readonly workers: readonly T[];
  /** Those among them that hold the artifact already. */
  readonly holders: readonly T[];
  readonly request: FitRequest & Pick<PlacementRequest, 'isSlowToFetch' | 'spread'>;
  readonly turn: Turn;
  readonly random: Prng;
  /** Successive searches of many workers begin where the last one ended. */
  readonly anywhere: Cursor;
  readonly holding: Cursor;
}

/** Strategies by the name that a specification gives. One entry is all that a strategy needs. */
export const PLACEMENT = {
  'least-allocated'<T extends Candidate>(choice: Choice<T>): T | undefined {
    return leastAllocatedFirst(choice);
  },

  /** From the first worker each time: what is empty at the end of the order stays empty. */
  'bin-packing'<T extends Candidate>({ workers, request }: Choice<T>): T | undefined {
    return search(workers, request, 0, mostAllocated).best;
  },

  /** Uniform over the workers that it fits: draws that do not fit are drawn again, then one of all that fit is taken. */
  random<T extends Candidate>({ workers, request, random }: Choice<T>): T | undefined {
    for (let draw = 0; draw < DRAWS; draw++) {
      const worker = workers[random.below(workers.length)];
      if (worker !== undefined && fits(worker, request)) return worker;
    }
    const feasible = workers.filter((worker) => fits(worker, request));
    return feasible[random.below(feasible.length)];
  },

  'round-robin'<T extends Candidate>({ workers, request, turn }: Choice<T>): T | undefined {
    const at = firstFrom(workers, request, turn.next % workers.length);
    if (at === undefined) return undefined;
    turn.next = at + 1;
    return workers[at];
  },

  'artifact-locality'<T extends Candidate>(choice: Choice<T>): T | undefined {
    return emptiest(choice.holders, choice.request, choice.holding) ?? leastAllocatedFirst(choice);
  },
} as const;

export interface PlacementRequest extends FitRequest {
  readonly strategy: keyof typeof PLACEMENT;
  /** The holders start it much sooner: they have its image, its large artifact or its template. */
  readonly isSlowToFetch: boolean;
  /** Undefined: the places of its siblings do not count. */
  readonly spread?: Spread | undefined;
}

export class Placer {
  readonly #random: Prng;
  readonly #anywhere: Cursor = { at: 0 };
  readonly #holding: Cursor = { at: 0 };

  constructor(random: Prng) {
    this.#random = random;
  }

  /** Each revision begins its round at a random worker: otherwise the first worker would get one sandbox of each. */
  newTurn(): Turn {
    return { next: this.#random.uint32() };
  }

  /** @returns undefined when it fits nowhere */
  place<T extends Candidate>(
    workers: readonly T[],
    request: PlacementRequest,
    turn: Turn,
    holders: readonly T[] = [],
  ): T | undefined {
    if (workers.length === 0) return undefined;
    const [random, anywhere, holding] = [this.#random, this.#anywhere, this.#holding];
    return PLACEMENT[request.strategy]({ workers, holders, request, turn, random, anywhere, holding });
  }
}

/** A worker that has the image is preferred, as by kube-scheduler's ImageLocality. */
function leastAllocatedFirst<T extends Candidate>(choice: Choice<T>): T | undefined {
  const { workers, holders, request, anywhere, holding } = choice;
  const best = emptiest(workers, request, anywhere);
  const holder = request.isSlowToFetch ? emptiest(holders, request, holding) : undefined;
  if (holder === undefined || best === undefined) return best;
  const { resources, spread } = request;
  const excess = spread === undefined ? 0 : spread.crowding(holder) - spread.crowding(best);
  if (excess !== 0) return excess < 0 ? holder : best;
  return emptyAndEven(holder, resources) + IMAGE_BONUS >= emptyAndEven(best, resources) ? holder : best;
}

function emptiest<T extends Candidate>(
  workers: readonly T[],
  request: Choice<T>['request'],
  cursor: Cursor,
): T | undefined {
  const { best, seen } = search(workers, request, cursor.at, emptyAndEven);
  cursor.at = (cursor.at + seen) % Math.max(1, workers.length);
  return best;
}

/** PL4. Of equal scores the first one found wins. */
function search<T extends Candidate>(
  workers: readonly T[],
  request: Choice<T>['request'],
  from: number,
  score: (candidate: T, resources: ResourceSpec) => number,
): { best: T | undefined; seen: number } {
  const { resources, spread } = request;
  let best: T | undefined;
  let bestScore = Number.NEGATIVE_INFINITY;
  let bestCrowding = Number.POSITIVE_INFINITY;
  let isShared = false;
  let scored = 0;
  let seen = 0;
  while (seen < workers.length && (scored < SCORED || isShared)) {
    const worker = workers[(from + seen++) % workers.length];
    if (worker === undefined || !fits(worker, request)) continue;
    scored++;
    const crowding = spread?.crowding(worker) ?? 0;
    if (crowding > bestCrowding || (crowding === bestCrowding && scored > SCORED)) continue;
    const value = score(worker, resources);
    if (crowding === bestCrowding && value <= bestScore) continue;
    best = worker;
    bestScore = value;
    bestCrowding = crowding;
    isShared = spread?.isShared(worker) === true;
  }
  return { best, seen };
}

function firstFrom(workers: readonly Candidate[], request: FitRequest, from: number): number | undefined {
  for (let seen = 0; seen < workers.length; seen++) {
    const at = (from + seen) % workers.length;
    const worker = workers[at];
    if (worker !== undefined && fits(worker, request)) return at;
  }
  return undefined;
}
