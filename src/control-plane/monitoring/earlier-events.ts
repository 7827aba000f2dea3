/**
 * Copies the events of earlier terms from the other replicas into the leader's event log. Events are not
 * replicated, so only earlier leaders have them. control-plane.ts runs this when events are read, so that an
 * election does not wait for it.
 */
import type { EventView, MemberView, ReadEvents } from '../../api/server/backend.ts';
import { isBatonError } from '../../lib/errors.ts';
import type { Clock } from '../../ports/system.ts';
import type { EventLog } from './event-log.ts';

const RETRY_MS = 2_000;

interface Attempt {
  readonly term: number;
  readonly done: Promise<void>;
  /**
   * The time from which the replica may be asked again. It is infinite while the attempt runs, and once it
   * has succeeded.
   */
  retryMs: number;
}

export class EarlierEvents {
  readonly #log: EventLog;
  readonly #clock: Clock;
  readonly #attempts = new Map<string, Attempt>();

  constructor(log: EventLog, clock: Clock) {
    this.#log = log;
    this.#clock = clock;
  }

  /**
   * Asks each replica once in a term, and waits only for the reachable ones. One that has not responded is
   * asked again while it is reachable.
   */
  async collect(
    term: number,
    others: readonly MemberView[],
    reachable: readonly string[],
    read: ReadEvents,
  ): Promise<void> {
    const attempts = others.map((member) => {
      const last = this.#attempts.get(member.id);
      const isReachable = reachable.includes(member.id);
      const isDue = last?.term !== term || (this.#clock.now() >= last.retryMs && isReachable);
      const { done } = isDue ? this.#ask(term, member, read) : last;
      // For an unreachable replica, the race takes only a result that is there already.
      return isReachable ? done : Promise.race([done, Promise.resolve()]);
    });
    await Promise.all(attempts);
  }

  #ask(term: number, member: MemberView, read: ReadEvents): Attempt {
    const adopt = (events: readonly EventView[]): void =>
      this.#log.adopt(events.filter((event) => event.term < term));
    const done = read(member).then(adopt, (error: unknown) => {
      attempt.retryMs = this.#clock.now() + RETRY_MS;
      if (!isBatonError(error)) throw error;
    });
    const attempt: Attempt = { term, done, retryMs: Number.POSITIVE_INFINITY };
    this.#attempts.set(member.id, attempt);
    return attempt;
  }
}
