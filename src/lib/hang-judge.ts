/**
 * Decides whether a process hangs, from one observation a second
 * (docs/internals/adr/0068-a-hang-becomes-a-crash.md).
 *
 *   HJ1  silence is counted in observations, so a pause of the whole host is only one of them;
 *   HJ2  a wait for the disk or for a processor does not count;
 *   HJ3  a process that has not served yet may compute far longer: a replica replays its log without
 *        responding;
 *   HJ4  while hangs recur, the least time between two restarts doubles.
 */

export const OBSERVE_EVERY_MS = 1_000;
/** The first unanswered probe was sent up to a second after the hang began. */
const HUNG_MS = 9_000;
const STARTING_CPU_MS = 300_000;
/** A replica may send one response between opening its log and replaying it. */
const SERVING_AFTER = 2;
const PAUSE_MS = { first: 10_000, longest: 300_000 } as const;
/** A process that has served this long gets the first pause again. */
const CALM_MS = 60_000;

export type Observation =
  /** It has responded that it is ready. */
  | { readonly kind: 'serving' }
  /** Any other response, a refused connection, or an event loop that waits for work. */
  | { readonly kind: 'alive' }
  | { readonly kind: 'waiting-for-disk' }
  /** It runs or waits for a processor, and has used this much CPU time since the last observation. */
  | { readonly kind: 'computing'; readonly cpuMs: number }
  /** It is suspended or deadlocked. */
  | { readonly kind: 'stuck' };

/** For one service, across its restarts. */
export class HangJudge {
  #silentMs = 0;
  #served = 0;
  #pauseMs = 0;
  #pauseLeftMs = 0;

  onNewProcess(): void {
    this.#silentMs = 0;
    this.#served = 0;
  }

  /** @returns true: restart it now */
  observe(observation: Observation): boolean {
    this.#pauseLeftMs -= OBSERVE_EVERY_MS;
    this.#count(observation);
    if (this.#served * OBSERVE_EVERY_MS >= CALM_MS) {
      this.#pauseMs = 0;
      this.#pauseLeftMs = 0;
    }
    if (this.#silentMs < HUNG_MS || this.#pauseLeftMs > 0) return false;
    this.#pauseMs = Math.min(2 * this.#pauseMs || PAUSE_MS.first, PAUSE_MS.longest);
    this.#pauseLeftMs = this.#pauseMs;
    this.onNewProcess();
    return true;
  }

  #count(observation: Observation): void {
    switch (observation.kind) {
      case 'serving':
        this.#served++;
        this.#silentMs = 0;
        break;
      case 'alive':
        this.#silentMs = 0;
        break;
      case 'waiting-for-disk':
        break;
      case 'computing': {
        const weight = this.#served < SERVING_AFTER ? HUNG_MS / STARTING_CPU_MS : 1;
        this.#silentMs += weight * Math.min(observation.cpuMs, OBSERVE_EVERY_MS);
        break;
      }
      case 'stuck':
        this.#silentMs += OBSERVE_EVERY_MS;
        break;
      default:
        observation satisfies never;
    }
  }
}
