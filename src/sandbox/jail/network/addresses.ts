/**
 * Addresses and interfaces of sandboxes. They follow from a sandbox's port, so that workers of one host need
 * no agreement.
 *
 * A worker occupies one address for each of its `ports`, by default 198.18.78.32 to 198.18.117.47, and also
 * 198.18.0.1, 198.18.3.253 and 198.18.3.254. Traffic to the rest of the range is not affected. If no range is
 * free, the worker does not start, even with `isolation: auto`.
 */
import { assert } from '../../../lib/assert.ts';
import { BatonError } from '../../../lib/errors.ts';

/**
 * In order of preference. RFC 2544 reserves the first two for benchmarks of network devices, but proxies such
 * as mihomo and sing-box take their fake addresses from there. None of a range leaves the host.
 */
const RANGES = ['198.18.0.0/16', '198.19.0.0/16', '10.198.0.0/16', '172.30.0.0/16'];
/** A route with a shorter prefix is a default route or a part of one, as VPNs install them. */
const SHORTEST_PREFIX = 8;
/** Fixed, so that nobody has to ask for it; of the locally administered kind, as {@link macOf}. */
export const GATEWAY_MAC = '02:00:c6:12:00:01';
/** The prefix of the names of all sandbox interfaces on the host, of every worker. */
export const INTERFACE = 'baton-';
/**
 * The same for the stand-in host of a network trial. Firewall rules for {@link INTERFACE} do not match it.
 */
export const TRIAL_INTERFACE = 'batontrial';

/** No sandbox has one of the named addresses, because no port is below 1,024. */
export class Addresses {
  readonly range: string;
  /** The host, for its sandboxes. */
  readonly gateway: string;
  /** Stands for the host's 127.0.0.1 between a sandbox and the host. */
  readonly localhost: string;
  /** Receives a copy of the first packet to a closed port of localhost. */
  readonly closed: string;
  readonly #prefix: string;

  /** @param range A.B.0.0/16 */
  constructor(range: string) {
    this.range = range;
    this.#prefix = range.split('.', 2).join('.');
    this.gateway = `${this.#prefix}.0.1`;
    this.localhost = `${this.#prefix}.3.253`;
    this.closed = `${this.#prefix}.3.254`;
  }

  /** The address of the sandbox with this port. */
  of(port: number): string {
    assert(port >= 1_024 && port < 65_536, 'a port that programs may listen on');
    return `${this.#prefix}.${port >> 8}.${port & 255}`;
  }
}

export function macOf(port: number): string {
  const byte = (value: number): string => value.toString(16).padStart(2, '0');
  return `02:00:c6:12:${byte(port >> 8)}:${byte(port & 255)}`;
}

/**
 * @param routes the output of `ip -4 route show table all`
 * @param wanted the worker's `sandboxNetwork`; undefined: the first range that no other program routes
 * @throws BatonError `unsupported` that quotes the route
 */
export function chooseAddresses(routes: string, wanted: string | undefined): Addresses {
  const own = new RegExp(` dev (?:${INTERFACE}|${TRIAL_INTERFACE})`);
  const foreign = routes.split('\n').filter((route) => !own.test(route));
  const ranges = wanted === undefined ? RANGES : [wanted];
  const clashes = ranges.map((range) => foreign.find((route) => overlaps(route, range)));
  const free = ranges[clashes.indexOf(undefined)];
  if (free !== undefined) return new Addresses(free);
  throw new BatonError(
    'unsupported',
    `routes of this host overlap the sandbox addresses ${ranges.join(', ')}: ${clashes[0]?.trim()}`,
    { hint: 'set sandboxNetwork in the worker’s configuration to an unused /16' },
  );
}

function overlaps(route: string, range: string): boolean {
  const [, address, length = '32'] = /^(?:(?!default)[a-z]+ )?([\d.]+)(?:\/(\d+))? /.exec(`${route} `) ?? [];
  if (address === undefined || Number(length) < SHORTEST_PREFIX) return false;
  const shift = 16 - Math.min(16, Number(length));
  const head = (text: string): number => {
    const [first = 0, second = 0] = text.split('.', 2).map(Number);
    return (first * 256 + second) >> shift;
  };
  return head(address) === head(range);
}
