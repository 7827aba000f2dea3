/**
 * Addresses of hosts that are known by name. A lookup for each connection would add its time, and its
 * failures, to requests.
 *
 * A name has at most one lookup in progress. That of a removed container can hang for seconds, and libuv runs
 * only two lookups at once by default (`slow_work_thread_threshold` in its threadpool.c), so a second one
 * would block all other names.
 */
import type { LookupAddress } from 'node:dns';
import { lookup } from 'node:dns/promises';
import type { LookupFunction } from 'node:net';

/** Short, because the address of a host that has left may soon be another's. */
const CACHED_MS = 5_000;
const MOST_NAMES = 10_000;

interface Known {
  /** Infinite while it is being looked up. */
  untilMs: number;
  readonly addresses: Promise<readonly LookupAddress[]>;
}

export class HostNames {
  readonly #ask: (name: string) => Promise<readonly LookupAddress[]>;
  readonly #known = new Map<string, Known>();

  constructor(ask: HostNames['find'] = (name) => lookup(name, { all: true })) {
    this.#ask = ask;
  }

  /** For `connect` of node:net. */
  readonly lookup: LookupFunction = (name, { all }, answer) => {
    this.find(name).then(
      (addresses) => {
        if (all === true) answer(null, [...addresses]);
        else answer(null, addresses[0]?.address ?? '', addresses[0]?.family);
      },
      (error: unknown) => answer(error as NodeJS.ErrnoException, ''),
    );
  };

  /** Rejects as `node:dns` does. */
  find(name: string): Promise<readonly LookupAddress[]> {
    const nowMs = performance.now();
    const known = this.#known.get(name);
    if (known !== undefined && nowMs < known.untilMs) return known.addresses;
    if (this.#known.size >= MOST_NAMES) this.#known.clear();
    const asked: Known = { untilMs: Infinity, addresses: this.#ask(name) };
    this.#known.set(name, asked);
    asked.addresses.then(
      () => (asked.untilMs = nowMs + CACHED_MS),
      () => this.#known.delete(name),
    );
    return asked.addresses;
  }
}

/** Shared, because libuv's limit applies to the whole process. */
export const hostNames: HostNames = new HostNames();
