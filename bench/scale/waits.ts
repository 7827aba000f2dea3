/**
 * How long a process blocks its event loop: the slowest of many small requests that are sent to it one after
 * the other.
 */
import { Agent } from 'node:http';
import { monitorEventLoopDelay } from 'node:perf_hooks';
import { call } from '../../cluster/testbed/request.ts';
import { systemClock } from '../../src/os/clock.ts';
import { sleep } from '../../src/lib/waiting.ts';
import { round } from '../lib/figures.ts';

/** More requests would themselves delay the first cold starts. */
const EVERY_MS = 25;
const NANOSECONDS = 1e6;

export class LongestWaits {
  readonly #longestMs = new Map<string, number>();
  readonly #own = monitorEventLoopDelay({ resolution: 1 });
  readonly #agent = new Agent({ keepAlive: true });
  #stopped = false;

  constructor(urls: readonly string[]) {
    this.#own.enable();
    for (const url of urls) void this.#ask(url);
  }

  async #ask(url: string): Promise<void> {
    while (!this.#stopped) {
      const beganMs = performance.now();
      const answered = await call(`${url}/healthz`, { agent: this.#agent }).then(
        () => true,
        () => false,
      );
      const tookMs = performance.now() - beganMs;
      if (answered) this.#longestMs.set(url, Math.max(this.#longestMs.get(url) ?? 0, tookMs));
      await sleep(systemClock, EVERY_MS);
    }
  }

  /** Milliseconds, so far. */
  of(url: string): number {
    return round(this.#longestMs.get(url) ?? 0);
  }

  /** The same for this process, which measures. */
  get ownMs(): number {
    return round(this.#own.max / NANOSECONDS);
  }

  stop(): void {
    this.#stopped = true;
    this.#own.disable();
    this.#agent.destroy();
  }
}
