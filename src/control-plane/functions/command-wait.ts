/**
 * Measures a command's waits on the leader. A function that cannot run two sandboxes hands over from one to
 * the next, which may take hours: the old one finishes its work and exits, and a trial (a test start) may go
 * first. Each of those steps has its own time limit, so a command's own limit begins only after them.
 */
import type { FunctionName } from '../../lib/ids.ts';
import { until } from '../../lib/waiting.ts';
import type { Leadership } from '../leader/leadership.ts';

/** How long a command waits for a revision that lacks room. */
export const ROOM_WAIT_MS = 10_000;
/** How long a command waits for the results of later ones. Clients give up after a minute. */
const RESULT_WAIT_MS = 45_000;
export const TURN_POLL_MS = 50;

export class CommandWait {
  readonly #term: Leadership;
  readonly #name: FunctionName;
  #sinceMs: number;

  constructor(term: Leadership, name: FunctionName) {
    this.#term = term;
    this.#name = name;
    this.#sinceMs = term.ports.clock.now();
  }

  /** Whether the function's next sandbox waits for the old one, or for a trial that runs alone. */
  isHandingOver(): boolean {
    const { leader, raft, isOver } = this.#term;
    if (isOver) return false;
    const record = raft.state.get(this.#name);
    return leader.hasSoleTrial(this.#name) || (record !== undefined && leader.heldBy(record) !== undefined);
  }

  /** Returns the time since the wait began, or since a call last found a handover. Call this at each poll. */
  elapsedMs(): number {
    if (this.isHandingOver()) this.restart();
    return this.#term.ports.clock.now() - this.#sinceMs;
  }

  restart(): void {
    this.#sinceMs = this.#term.ports.clock.now();
  }
}

/**
 * Waits for a condition that depends on the results of the function's later commands.
 * @returns false if the time has run out
 */
export async function untilLaterResults(
  term: Leadership,
  name: FunctionName,
  condition: () => boolean | Promise<boolean>,
): Promise<boolean> {
  const wait = new CommandWait(term, name);
  let isMet = false;
  const isOver = async (): Promise<boolean> =>
    (isMet = await condition()) || wait.elapsedMs() >= RESULT_WAIT_MS;
  await until(term.ports.clock, isOver, { everyMs: TURN_POLL_MS });
  return isMet;
}
