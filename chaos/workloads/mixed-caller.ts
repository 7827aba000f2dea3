/** Half of a scenario's requests use HTTP/1.1, and half use HTTP/2. */
import { Caller } from '../../cluster/testbed/caller.ts';
import { H2Client, type Outcome } from './h2-client.ts';

const GOLDEN_RATIO = (1 + Math.sqrt(5)) / 2;

/**
 * Each call chooses for one request. The sequence has no period: strict turns would tie a data plane or a
 * function to one protocol.
 */
export function halfOverHttp2(): () => boolean {
  let requests = 0;
  return () => (requests++ * GOLDEN_RATIO) % 1 >= 0.5;
}

interface MixOptions {
  /** A request over HTTP/1.1 times out at most this much too late. */
  readonly checkEveryMs?: number;
  readonly usesHttp2?: (() => boolean) | undefined;
}

export class MixedCaller {
  readonly #urls: readonly string[];
  readonly #usesHttp2: () => boolean;
  readonly #http1: Caller;
  readonly #http2 = new H2Client();

  constructor(urls: readonly string[], { checkEveryMs, usesHttp2 = halfOverHttp2() }: MixOptions = {}) {
    this.#urls = urls;
    this.#usesHttp2 = usesHttp2;
    this.#http1 = new Caller(urls, Infinity, '', checkEveryMs);
  }

  /** @param turn chooses the data plane */
  get(turn: number, path: string, timeoutMs: number, onOutcome: (outcome: Outcome) => void): void {
    if (!this.#usesHttp2()) return this.#http1.get(turn, path, onOutcome, timeoutMs);
    const url = this.#urls[turn % this.#urls.length] ?? '';
    const request = { method: 'GET', path, signal: AbortSignal.timeout(timeoutMs) };
    void this.#http2.send(url, request).then(onOutcome);
  }

  close(): void {
    this.#http1.close();
    this.#http2.close();
  }
}
