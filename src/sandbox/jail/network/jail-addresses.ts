/**
 * Recognizes the addresses of this host's jails in another process than their worker, by the routes to their
 * interfaces.
 */
import { endianness } from 'node:os';
import { textOf } from '../../../os/kernel-files.ts';
import { INTERFACE } from './addresses.ts';

/**
 * The first range appears with a worker's first network. A further one needs a worker's start, which takes
 * longer.
 */
const REREAD_MS = { withoutRange: 50, withRange: 1_000 };
const ROUTE = new RegExp(`^${INTERFACE}\\d+\\t([\\dA-F]{8})\\t`, 'gm');
/** The first two bytes of an IPv4 address, also in its IPv6 form. */
const PREFIX = /^(?:::ffff:)?(\d+\.\d+)\./i;

export class JailAddresses {
  readonly #routes: () => string;
  /** The first two bytes of each /16. A range stays when its last jail has ended. */
  readonly #prefixes = new Set<string>();
  #rereadMs = 0;

  /** @param routes the kernel's main routing table */
  constructor(routes: () => string = () => textOf('/proc/self/net/route')) {
    this.#routes = routes;
  }

  has(address: string): boolean {
    if (performance.now() >= this.#rereadMs) this.#read();
    return this.#prefixes.has(PREFIX.exec(address)?.[1] ?? '');
  }

  #read(): void {
    for (const [, hex = ''] of this.#routes().matchAll(ROUTE)) {
      const bytes = Buffer.from(hex, 'hex');
      if (endianness() === 'LE') bytes.swap32();
      this.#prefixes.add(`${bytes[0]}.${bytes[1]}`);
    }
    this.#rereadMs = performance.now() + REREAD_MS[this.#prefixes.size > 0 ? 'withRange' : 'withoutRange'];
  }
}
