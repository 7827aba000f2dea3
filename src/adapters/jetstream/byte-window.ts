/**
 * Limits the bytes of the operations in flight. Waiting operations form lanes, which take turns. The window
 * begins small, grows while operations end promptly, and is small again after a slow one, so several
 * processes can share slow links without knowing of each other.
 */
import type { BatonError } from '../../lib/errors.ts';
import { limits } from '../../lib/limits.ts';
import { unsent } from '../../lib/unsent.ts';
import { REQUEST_TIMEOUT_MS } from './requests.ts';

const PROMPT_MS = 250;

export const TOO_MANY = 'the queue is unavailable: too many reads and writes are waiting';

export interface Turn {
  readonly lane: string;
  /** Asked again while it waits, because the size of a read is an estimate. */
  readonly bytes: () => number;
  /** On the clock of `performance.now`. An operation that still waits then is rejected, and never starts. */
  readonly untilMs: number;
}

interface Waiter {
  readonly bytes: () => number;
  readonly start: (bytes: number) => void;
}

export class ByteWindow {
  /** In the order of their turns. None is empty. */
  readonly #lanes = new Map<string, Set<Waiter>>();
  #size: number = limits.queueWindowBytes;
  #inFlight = 0;
  #succeededMs = Number.NEGATIVE_INFINITY;

  async run<T>(turn: Turn, operation: () => Promise<T>): Promise<T> {
    let bytes = turn.bytes();
    if (this.#lanes.size === 0 && this.#fits(bytes)) this.#inFlight += bytes;
    else bytes = await this.#wait(turn);
    const startMs = performance.now();
    let isPrompt = false;
    try {
      const result = await operation();
      this.#succeededMs = performance.now();
      isPrompt = this.#succeededMs - startMs < PROMPT_MS;
      return result;
    } finally {
      this.#inFlight -= bytes;
      const isIdle = this.#inFlight === 0 && this.#lanes.size === 0;
      this.#size =
        isPrompt && !isIdle
          ? Math.min(this.#size + bytes, limits.queueWindowGrownBytes)
          : limits.queueWindowBytes;
      this.#startWaiting();
    }
  }

  /** A record that is larger than the window goes alone. */
  #fits(bytes: number): boolean {
    return this.#inFlight === 0 || this.#inFlight + bytes <= this.#size;
  }

  /** @returns the bytes that it was charged */
  #wait({ lane, bytes, untilMs }: Turn): Promise<number> {
    const waiters = this.#lanes.get(lane) ?? new Set();
    return new Promise((resolve, reject) => {
      const timer = setTimeout(
        () => {
          waiters.delete(waiter);
          if (waiters.size === 0) this.#lanes.delete(lane);
          reject(this.#refusal());
          this.#startWaiting();
        },
        Math.max(0, Math.ceil(untilMs - performance.now())),
      );
      const waiter: Waiter = {
        bytes,
        start(charged) {
          clearTimeout(timer);
          resolve(charged);
        },
      };
      this.#lanes.set(lane, waiters.add(waiter));
    });
  }

  #startWaiting(): void {
    // A lane that is set again comes last in this loop.
    for (const [lane, waiters] of this.#lanes) {
      const [first] = waiters;
      const bytes = first?.bytes() ?? 0;
      if (first === undefined || !this.#fits(bytes)) return;
      waiters.delete(first);
      this.#lanes.delete(lane);
      if (waiters.size > 0) this.#lanes.set(lane, waiters);
      this.#inFlight += bytes;
      first.start(bytes);
    }
  }

  #refusal(): BatonError {
    return performance.now() - this.#succeededMs < REQUEST_TIMEOUT_MS
      ? unsent('busy', 'more bytes are waiting than the queue can store in time')
      : unsent('failed', TOO_MANY);
  }
}
