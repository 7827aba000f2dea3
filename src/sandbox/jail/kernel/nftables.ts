/**
 * Messages for the packet filter inside a jail, as `nft --debug=netlink` shows them. Starting `nft` would
 * cost each jail milliseconds, and its library ends the process on some errors. The numbers are those of
 * linux/netfilter/nf_tables.h; all tables are for IPv4.
 */
import {
  attribute,
  be16,
  be32,
  CREATE,
  ipv4,
  message,
  nested,
  sendHere,
  text,
  u32,
  type Bytes,
} from './netlink.ts';

const NFTABLES = 10;
const [BATCH_BEGIN, BATCH_END] = [16, 17];
const NFPROTO_IPV4 = 2;
const NLM_F_APPEND = 0x8_00;
const KINDS = { table: 0, chain: 3, rule: 6, set: 9, elements: 12, noElements: 14 } as const;
const HOOKS = { prerouting: 0, input: 1, output: 3 } as const;
const [VERDICT, FIRST, SECOND] = [0, 1, 2];
const [NETWORK_HEADER, TRANSPORT_HEADER] = [1, 2];
const ADDRESS_OFFSETS = { saddr: 12, daddr: 16 } as const;
const PROTOCOLS = { tcp: 6, udp: 17 } as const;
const SYN = 2;

/** One or more expressions of a rule. */
type Statement = Bytes;
type AddressField = keyof typeof ADDRESS_OFFSETS;

const number = (type: number, value: number): Bytes => attribute(type, be32(value));
const data = (type: number, value: Bytes): Bytes => nested(type, attribute(1, value));
const expression = (name: string, ...attributes: readonly Bytes[]): Statement =>
  nested(1, attribute(1, text(name)), nested(2, ...attributes));

const immediate = (register: number, value: Bytes): Statement =>
  expression('immediate', number(1, register), data(2, value));
const compare = (isEqual: boolean, value: Bytes): Statement =>
  expression('cmp', number(1, FIRST), number(2, isEqual ? 0 : 1), data(3, value));
const meta = (key: number, value: Bytes): Statement =>
  expression('meta', number(1, FIRST), number(2, key)).concat(compare(true, value));
const payload = (header: number, offset: number, length: number): Statement =>
  expression('payload', number(1, FIRST), number(2, header), number(3, offset), number(4, length));
const verdict = (code: number, ...more: readonly Bytes[]): Statement =>
  expression('immediate', number(1, VERDICT), nested(2, nested(2, number(1, code), ...more)));

const DPORT = payload(TRANSPORT_HEADER, 2, 2);
const TCP_FLAGS = payload(TRANSPORT_HEADER, 13, 1);

export const DROP: Statement = verdict(0);
export const ACCEPT: Statement = verdict(1);
export const goTo = (chain: string): Statement => verdict(-4, attribute(2, text(chain)));

/** `iif`. */
export const cameBy = (index: number): Statement => meta(4, u32(index));
/** `meta l4proto`. */
export const protocolIs = (protocol: keyof typeof PROTOCOLS): Statement => meta(16, [PROTOCOLS[protocol]]);
/** `ip saddr` or `ip daddr`. */
export const addressIs = (field: AddressField, address: string, isEqual = true): Statement =>
  payload(NETWORK_HEADER, ADDRESS_OFFSETS[field], 4).concat(compare(isEqual, ipv4(address)));
/** `th dport`. */
export const portIs = (port: number): Statement => DPORT.concat(compare(true, be16(port)));
/** `th dport @set`. */
export const portIsIn = (set: string, isMember = true): Statement =>
  DPORT.concat(expression('lookup', attribute(1, text(set)), number(2, FIRST), number(5, isMember ? 0 : 1)));
/** `tcp flags == syn`. */
export const IS_FIRST_SYN: Statement = protocolIs('tcp').concat(TCP_FLAGS, compare(true, [SYN]));
/** `tcp flags syn`. */
export const HAS_SYN: Statement = protocolIs('tcp').concat(
  TCP_FLAGS,
  expression('bitwise', number(1, FIRST), number(2, FIRST), number(3, 1), data(4, [SYN]), data(5, [0])),
  compare(false, [0]),
);
/** `socket transparent 0`: matches any ordinary socket, and fails if there is none. */
export const HAS_SOCKET: Statement = expression('socket', number(1, 0), number(2, FIRST)).concat(
  compare(true, [0]),
);

/** `ip saddr set` or `ip daddr set`, which also corrects the checksums of both headers. */
export function setAddress(field: AddressField, address: string): Statement {
  const place = [number(2, NETWORK_HEADER), number(3, ADDRESS_OFFSETS[field]), number(4, 4)];
  const checksums = [number(6, 1), number(7, 10), number(8, 1)];
  return immediate(FIRST, ipv4(address)).concat(
    expression('payload', number(5, FIRST), ...place, ...checksums),
  );
}

/** `tcp option maxseg size set`. */
export function setSegmentSize(bytes: number): Statement {
  const option = [attribute(2, [2]), number(3, 2), number(4, 2), number(6, 1)];
  return immediate(FIRST, be16(bytes)).concat(expression('exthdr', number(7, FIRST), ...option));
}

/** `dup to ADDRESS device INDEX`. */
export function duplicateTo(address: string, index: number): Statement {
  const duplicate = expression('dup', number(1, FIRST), number(2, SECOND));
  return immediate(FIRST, ipv4(address)).concat(immediate(SECOND, u32(index)), duplicate);
}

/** `dnat to :PORT`. */
export function translateTo(port: number): Statement {
  const translate = expression('nat', number(1, 1), number(2, NFPROTO_IPV4), number(5, FIRST), number(7, 2));
  return immediate(FIRST, be16(port)).concat(translate);
}

export interface Hook {
  readonly type: 'filter' | 'nat';
  readonly hook: keyof typeof HOOKS;
  readonly priority: number;
}

/** Builds the messages for one table. */
export class Table {
  readonly #name: Bytes;

  constructor(name: string) {
    this.#name = attribute(1, text(name));
  }

  create(): Buffer {
    return this.#message('table', CREATE);
  }

  /** @param base undefined: only other chains lead to it */
  chain(name: string, base?: Hook): Buffer {
    const hook = base && [
      nested(4, number(1, HOOKS[base.hook]), number(2, base.priority)),
      attribute(7, text(base.type)),
    ];
    return this.#message('chain', CREATE, attribute(3, text(name)), ...(hook ?? []));
  }

  rule(chain: string, ...statements: readonly Statement[]): Buffer {
    return this.#message('rule', CREATE | NLM_F_APPEND, attribute(2, text(chain)), nested(4, ...statements));
  }

  /** `set NAME { type inet_service; flags interval; }`. */
  portSet(name: string): Buffer {
    const shape = [number(3, 4), number(4, 13), number(5, 2), number(10, 1)];
    return this.#message('set', CREATE, attribute(2, text(name)), ...shape);
  }

  /** @param ranges first and last ports, in order; they neither overlap nor touch */
  addPorts(set: string, ranges: readonly (readonly [number, number])[]): readonly Buffer[] {
    if (ranges.length === 0) return [];
    // An interval ends before the key with the flag, or at the highest port.
    const end = (port: number): Bytes => nested(1, data(1, be16(port)), number(3, 1));
    const elements = ranges.flatMap(([from, to]) => [
      nested(1, data(1, be16(from))),
      ...(to < 65_535 ? [end(to + 1)] : []),
    ]);
    return [this.#message('elements', CREATE, attribute(2, text(set)), nested(3, end(0), ...elements))];
  }

  flush(set: string): Buffer {
    return this.#message('noElements', 0, attribute(2, text(set)));
  }

  #message(kind: keyof typeof KINDS, flags: number, ...attributes: readonly Bytes[]): Buffer {
    return message((NFTABLES << 8) | KINDS[kind], flags, [NFPROTO_IPV4, 0, 0, 0], this.#name, ...attributes);
  }
}

/** Applies all changes or none, in the network namespace that the thread is in now. */
export function commit(changes: readonly Buffer[]): void {
  const bound = (type: number): Buffer => message(type, 0, [0, 0], be16(NFTABLES));
  sendHere('change a sandbox’s packet filter', 'netfilter', [
    bound(BATCH_BEGIN),
    ...changes,
    bound(BATCH_END),
  ]);
}
