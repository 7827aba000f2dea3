/**
 * Which worker starts a sandbox: filter, then score (docs/internals/adr/0009-placement.md). The comment of `PLACEMENT` has the steps that
 * add a policy.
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
import type { CapabilityName } from '../model/capabilities.ts';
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

export type PlacementStrategy =
  'least-allocated' | 'bin-packing' | 'random' | 'round-robin' | 'artifact-locality';

interface Strategy {
  /** For a policy that the last release lacks. Its replicas could not decode the name, so they cause a refusal of the deployment. */
  readonly since?: CapabilityName;
  /** The worker that it chooses, as Markdown for docs/reference/function-keys.md. */
  readonly description: string;
  /** @returns a worker that fits, or undefined if none does */
  choose<T extends Candidate>(choice: Choice<T>): T | undefined;
}

/**
 * The placement policies, by the name that a function's key `placement` gives. The schemas, the codec, the version check, the reference
 * pages and the property test follow from this table.
 *
 * To add a policy, edit these files. The compiler or a test fails until each step is done.
 *
 *   1. This file: add its name to `PlacementStrategy`, and a row with a new capability (model/capabilities.ts).
 *      Most policies pass a score to `search`, as `bin-packing` does.
 *   2. test/unit/placement/placement.test.ts: add the workers that it chooses to `CHOSEN`.
 *   3. CHANGELOG.md: name it in the section of the next release.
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
    /** From the first worker each time: what is empty at the end of the order stays empty. */
    choose({ workers, request }) {
      return search(workers, request, 0, mostAllocated).best;
    },
  },

  random: {
    description: 'Any worker that has room, with equal chances.',
    /** Draws that do not fit are drawn again, then one of all that fit is taken. */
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
    return PLACEMENT[request.strategy].choose({ workers, holders, request, turn, random, anywhere, holding });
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
