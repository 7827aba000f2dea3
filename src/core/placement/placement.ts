/**
 * Chooses the worker that starts a sandbox, for the leader's placing.ts. It filters the workers (filter.ts),
 * and then a strategy scores them (docs/internals/adr/0009-placement.md). A holder is a worker that has the
 * sandbox's code already. The comment of `PLACEMENT` has the steps that add a policy.
 *
 * A cordoned worker is closed to new sandboxes. A selector lists the labels that a function's workers must
 * have. A failure domain is a zone, a host or a worker, and is crowded if it has many sandboxes of the same
 * revision.
 *
 *   PL1  A worker is never given more reservations than its capacity, nor a sandbox whose size its host does
 *        not have free.
 *   PL2  Nothing is placed on a worker that is cordoned, does not report, or lacks a label of the selector.
 *   PL3  The choice is a function of its inputs: the workers in their order, the turn, and the random
 *        generator.
 *   PL4  A search scores at most SCORED workers, however many there are, and then only those in a less
 *        crowded failure domain.
 *   PL5  The strategies that spread sandboxes avoid a worker whose starts are queued.
 *   PL6  In the strategies that score workers, failure domains (spread.ts) count before any score or bonus.
 *
 * The scores are kube-scheduler's, over CPU and memory as they would be after the placement. They are not
 * rounded to whole numbers as there, because 50 mCPU on a machine of 64 cores would not move them.
 */
import type { Prng } from '../../lib/prng.ts';
import type { PlacementStrategy } from '../model/function.ts';
import type { ResourceSpec } from '../model/functions/resources.ts';
import { fits, type Candidate, type FitRequest } from './filter.ts';
import type { Spread } from './spread.ts';

/** The position at which a revision's round robin continues. */
export interface Turn {
  next: number;
}

/**
 * A search usually ends after this many workers that fit (PL4), like kube-scheduler's minFeasibleNodesToFind.
 * More cost time, and hardly improve the choice.
 */
export const SCORED = 100;
/** A random choice draws this many times before it looks at all workers. */
const DRAWS = 16;
const BEST = 100;
/** A worker that has the image may be fuller by half of its capacity, and still wins. */
const IMAGE_BONUS = BEST / 2;
/**
 * A worker runs about one start per core at a time, which is one round. Each round that a new start would
 * have to wait for lowers the worker's score as much as a tenth of its capacity in use does (PL5).
 */
const ROUND_PENALTY = BEST / 10;
/** The default capacity per core, from which a worker's cores are estimated. */
const CPU_MILLIS_PER_CORE = 4_000;

/** Returns kube-scheduler's LeastAllocated: the mean free share, from 0 to 100. */
export function leastAllocated(candidate: Candidate, request: ResourceSpec): number {
  return BEST - mostAllocated(candidate, request);
}

/** Returns kube-scheduler's MostAllocated: the mean used share, from 0 to 100. */
export function mostAllocated(candidate: Candidate, request: ResourceSpec): number {
  return (BEST * (cpuShare(candidate, request) + memoryShare(candidate, request))) / 2;
}

/**
 * Returns kube-scheduler's NodeResourcesBalancedAllocation: 100 less the standard deviation of the two
 * shares.
 */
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

/** The workers that a strategy chooses among, and the positions that it continues from. */
export interface Choice<T extends Candidate> {
  /** At least one worker, in an order that only grows at its end. */
  readonly workers: readonly T[];
  /** The workers among them that have the artifact already. */
  readonly holders: readonly T[];
  readonly request: FitRequest & Pick<PlacementRequest, 'isSlowToFetch' | 'spread'>;
  readonly turn: Turn;
  readonly random: Prng;
  /**
   * The position in `workers` at which the next search begins, which is where the last one ended. `holding`
   * is the same for `holders`.
   */
  readonly anywhere: Cursor;
  readonly holding: Cursor;
}

interface Strategy {
  /** A description of the worker that it chooses, as Markdown for docs/reference/function-keys.md. */
  readonly description: string;
  /** Returns a worker that fits, or undefined if none does. */
  choose<T extends Candidate>(choice: Choice<T>): T | undefined;
}

/**
 * The placement policies, by the name that a function's key `placement` gives. The reference pages and the
 * property test follow from this table.
 *
 * To add a policy, edit these files. The compiler or a test fails until each step is done.
 *
 *   1. model/function.ts: add its name to `PLACEMENT_STRATEGIES`, which the schemas and the codec use.
 *   2. model/functions/revision-keys.ts: give it a new capability (model/capabilities.ts) in
 *      `PLACEMENT_CAPABILITIES`.
 *   3. This file: add a row. Most policies pass a score to `search`, as `bin-packing` does.
 *   4. test/unit/placement/placement.test.ts: add the workers that it chooses to `CHOSEN`.
 *   5. CHANGELOG.md: name it in the section of the next release.
 *
 * Then `npm run docs` rewrites the reference pages and baton.schema.json.
 */
export const PLACEMENT: Readonly<Record<PlacementStrategy, Strategy>> = {
  'least-allocated': {
    description:
      'The emptiest worker, preferring one whose CPU and memory are used evenly, and one that has the image or a large artifact.',
    choose: leastAllocatedFirst,
  },

  'bin-packing': {
    description: 'The fullest worker that has room.',
    /** Searches from the first worker each time, so that empty workers at the end of the order stay empty. */
    choose({ workers, request }) {
      return search(workers, request, 0, mostAllocated).best;
    },
  },

  random: {
    description: 'Any worker that has room, with equal chances.',
    /** Draws again after a worker that does not fit, and finally takes one of all that fit. */
    choose({ workers, request, random }) {
      for (let draw = 0; draw < DRAWS; draw++) {
        const worker = workers[random.below(workers.length)];
        if (worker !== undefined && fits(worker, request)) return worker;
      }
      const feasible = workers.filter((worker) => fits(worker, request));
      return feasible[random.below(feasible.length)];
    },
  },

  'round-robin': {
    description:
      'The next worker that has room. Each revision has its own position, which starts at a random worker.',
    choose({ workers, request, turn }) {
      const at = firstFrom(workers, request, turn.next % workers.length);
      if (at === undefined) return undefined;
      turn.next = at + 1;
      return workers[at];
    },
  },

  'artifact-locality': {
    description:
      'As `least-allocated`, among the workers that have the artifact unpacked. If none of those has room, among all workers.',
    choose(choice) {
      return emptiest(choice.holders, choice.request, choice.holding) ?? leastAllocatedFirst(choice);
    },
  },
};

export interface PlacementRequest extends FitRequest {
  readonly strategy: PlacementStrategy;
  /**
   * Whether the holders start the sandbox much sooner, because they have its image, its large artifact, or a
   * process from which it can be cloned.
   */
  readonly isSlowToFetch: boolean;
  /** The places of the revision's other sandboxes. Without this, they do not count. */
  readonly spread?: Spread | undefined;
}

export class Placer {
  readonly #random: Prng;
  readonly #anywhere: Cursor = { at: 0 };
  readonly #holding: Cursor = { at: 0 };

  constructor(random: Prng) {
    this.#random = random;
  }

  /**
   * Returns a revision's first position for round robin. It is random, because the first worker would
   * otherwise get one sandbox of each revision.
   */
  newTurn(): Turn {
    return { next: this.#random.uint32() };
  }

  /** Returns the worker for a sandbox, or undefined if it fits nowhere. */
  place<T extends Candidate>(
    workers: readonly T[],
    request: PlacementRequest,
    turn: Turn,
    holders: readonly T[] = [],
  ): T | undefined {
    if (workers.length === 0) return undefined;
    const [random, anywhere, holding] = [this.#random, this.#anywhere, this.#holding];
    return PLACEMENT[request.strategy].choose({ workers, holders, request, turn, random, anywhere, holding });
  }
}

/**
 * Chooses the emptiest of the searched workers, in the least crowded failure domain. If the code is slow to
 * fetch, one that has it is preferred, as by kube-scheduler's ImageLocality.
 */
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

/**
 * Returns the best of a limited number of workers that fit (PL4). Of equal scores, the first one found wins.
 */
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
