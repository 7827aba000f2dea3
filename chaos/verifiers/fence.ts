/** FENCE: no participant acts under a lower fence after it has acted under a higher one. */
import { verdict, type Verdict } from './verdict.ts';

export interface SeenFence {
  readonly epoch: number;
  readonly term: number;
}

export class FenceWitness {
  readonly violations: string[] = [];
  readonly #onViolation: (what: string) => void;
  readonly #highest = new Map<string, SeenFence>();
  #seen = 0;

  constructor(onViolation: (what: string) => void = () => undefined) {
    this.#onViolation = onViolation;
  }

  /** @param participant named by what persists its fence: by the incarnation, where it is not persisted */
  see(participant: string, fence: SeenFence): void {
    this.#seen++;
    const highest = this.#highest.get(participant);
    const order = highest === undefined ? 1 : fence.epoch - highest.epoch || fence.term - highest.term;
    if (highest === undefined || order >= 0) {
      this.#highest.set(participant, { epoch: fence.epoch, term: fence.term });
      return;
    }
    const what = `${participant} goes from ${tell(highest)} back to ${tell(fence)}`;
    this.violations.push(what);
    this.#onViolation(what);
  }

  get participants(): number {
    return this.#highest.size;
  }

  get seen(): number {
    return this.#seen;
  }
}

/**
 * Without observations the check proves nothing.
 * @param unseen kinds of participants that were never seen to act
 */
export function judgeFences(
  { violations, participants, seen }: FenceWitness,
  unseen: readonly string[] = [],
): Verdict {
  const wrong = [
    ...(seen === 0
      ? ['no fenced action was observed']
      : unseen.map((kind) => `no fenced action by a ${kind} was observed`)),
    ...violations,
  ];
  return verdict(wrong, `${seen} fenced actions by ${participants} participants`);
}

const tell = ({ epoch, term }: SeenFence): string => (epoch > 1 ? `term ${epoch}/${term}` : `term ${term}`);
