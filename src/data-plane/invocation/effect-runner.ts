/**
 * Carries out the effects of the dispatcher, the pure core that queues requests and chooses their sandboxes.
 * parts.ts calls `run` after each change, and performs the single effects. This file bounds their number in
 * one run, and wakes the dispatcher at its next deadline.
 */
import type { Dispatcher } from '../../core/dispatch/dispatcher.ts';
import type { DispatchEffect } from '../../core/dispatch/effects.ts';
import type { Clock, Timer } from '../../ports/system.ts';
import type { OpenRequest } from './context.ts';

/**
 * The most effects in one run. Thousands of requests to one function may be dispatched or rejected at once.
 * The rest waits for the next turn of the event loop, so that other requests are served in between.
 */
export const EFFECTS_AT_ONCE = 64;

interface Owner {
  perform(effect: DispatchEffect<OpenRequest>): void;
  /** Is called when effects are due, and must call {@link EffectRunner.run}. */
  run(): void;
}

export class EffectRunner {
  readonly #clock: Clock;
  readonly #dispatcher: Dispatcher<OpenRequest>;
  readonly #owner: Owner;
  #running = false;
  /** The effects that wait for the next turn. Effects that arise before then do not wait for them. */
  #postponed: DispatchEffect<OpenRequest>[] = [];
  #continues = false;
  #wake: Timer | undefined;
  #wakeMs = Number.POSITIVE_INFINITY;
  #stopped = false;

  constructor(clock: Clock, dispatcher: Dispatcher<OpenRequest>, owner: Owner) {
    this.#clock = clock;
    this.#dispatcher = dispatcher;
    this.#owner = owner;
  }

  stop(): void {
    this.#stopped = true;
    this.#wake?.cancel();
  }

  /**
   * Carries out the pending effects, including those that are added meanwhile. Those beyond `EFFECTS_AT_ONCE`
   * are postponed.
   */
  run(): void {
    if (this.#running) return;
    this.#running = true;
    const { effects } = this.#dispatcher;
    try {
      for (let at = 0; at < effects.length && at < EFFECTS_AT_ONCE; at++) {
        const effect = effects[at];
        if (effect !== undefined) this.#owner.perform(effect);
      }
    } finally {
      this.#running = false;
    }
    if (effects.length > EFFECTS_AT_ONCE)
      this.#postponed = this.#postponed.concat(effects.slice(EFFECTS_AT_ONCE));
    effects.length = 0;
    if (this.#postponed.length > 0) this.#continueSoon();
    this.#arm();
  }

  #continueSoon(): void {
    if (this.#continues) return;
    this.#continues = true;
    this.#clock.soon(() => {
      this.#continues = false;
      this.#dispatcher.effects.push(...this.#postponed.splice(0, EFFECTS_AT_ONCE));
      this.#owner.run();
    });
  }

  /** Sets the timer for the dispatcher's next deadline, unless it is already set for an earlier time. */
  #arm(): void {
    const next = this.#dispatcher.nextWakeMs() ?? Number.POSITIVE_INFINITY;
    if (next >= this.#wakeMs || this.#stopped) return;
    this.#wake?.cancel();
    this.#wakeMs = next;
    const clock = this.#clock;
    this.#wake = clock.after(next - clock.now(), () => {
      this.#wakeMs = Number.POSITIVE_INFINITY;
      this.#dispatcher.sweep(clock.now());
      this.#owner.run();
    });
  }
}
