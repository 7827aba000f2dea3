/**
 * Draws faults from the seed, strike by strike (swarm testing). For a number of strikes half of the kinds are
 * left out, so that the others come often and one after the other; then another half is left out.
 *
 *   SW1  simultaneous faults concern different groups: two in one group could together take away a majority;
 *   SW2  a strike's faults depend only on the seed and on the number of the strike.
 */
import type { Prng } from '../src/lib/prng.ts';
import type { Play } from './play.ts';

/** Replicas; what connects them; everything else. */
export type Group = 'control' | 'bus' | 'edge';

export interface SwarmFault {
  readonly kind: string;
  readonly groups: readonly Group[];
  readonly strike: (play: Play, random: Prng) => Promise<void>;
}

const SPELL = 5;
/** Share of strikes with two simultaneous faults. */
const PAIR_PCT = 35;

/** @param n counts strikes from 0 */
export function drawStrike<Fault extends Pick<SwarmFault, 'groups'>>(
  faults: readonly Fault[],
  random: Prng,
  n: number,
): Fault[] {
  const spell = random.fork(`spell ${Math.floor(n / SPELL)}`);
  const order = faults
    .map((fault) => ({ fault, at: spell.float() }))
    .toSorted((a, b) => a.at - b.at)
    .map(({ fault }) => fault);
  const enabled = order.slice(0, Math.ceil(order.length / 2));
  const draw = random.fork(`strike ${n}`);
  const first = enabled[draw.below(enabled.length)];
  if (first === undefined) return [];
  const others = enabled.filter(({ groups }) => !groups.some((group) => first.groups.includes(group)));
  const second = draw.below(100) < PAIR_PCT ? others[draw.below(Math.max(1, others.length))] : undefined;
  return second === undefined ? [first] : [first, second];
}
