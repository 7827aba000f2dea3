/** Carries out the dispatcher's effects, a bounded number in each turn, and wakes the dispatcher at its next deadline. */
import type { Dispatcher } from '../../core/dispatch/dispatcher.ts';
import type { DispatchEffect } from '../../core/dispatch/effects.ts';
import type { Clock, Timer } from '../../ports/system.ts';
import type { OpenRequest } from './context.ts';

/** Thousands of requests to one function may be dispatched or refused at once. The rest waits for the next turn, so that others are served in between. */
export const EFFECTS_AT_ONCE = 64;

interface Owner {
  perform(effect: DispatchEffect<OpenRequest>): void;
  /** Effects are due. It must call {@link EffectRunner.run}. */
  run(): void;
}

export class EffectRunner {
  readonly #clock: Clock;
  readonly #dispatcher: Dispatcher<OpenRequest>;
  readonly #owner: Owner;
  #running = false;
  /** They wait for the next turn, and those that come before it do not wait for them. */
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

  /** Includes the effects that are added meanwhile. */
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
