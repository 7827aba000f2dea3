import type { Prng } from '../../../src/lib/prng.ts';

export function pick<T>(random: Prng, choices: readonly T[]): T {
  return choices[random.below(choices.length)] as T;
}

/** What a caller wants of its function, as its path (see sandboxes.ts). */
export function wish(random: Prng): string {
  const wait = pick(random, [0, 0, 1, 5, 10, 'never']);
  const bytes = pick(random, [0, 10, 10, 20_000, 2_000_000]);
  return `/${wait}/${bytes}/${pick(random, ['reads', 'ignores'])}`;
}

export interface Patience {
  readonly ms: number;
  /** It has heard enough. */
  readonly bytes: number;
}

/** One half of all callers leave at some moment, and the others when they have read some of their answer. */
export function patience(random: Prng): Patience {
  return random.below(2) === 0
    ? { ms: random.below(pick(random, [1, 20, 100])), bytes: Infinity }
    : // A few wait long enough to be answered on a busy machine too.
      { ms: random.below(100) === 0 ? 2_000 : 300, bytes: pick(random, [1, 200, 15_000, 300_000]) };
}
