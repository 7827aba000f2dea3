/**
 * Finds the address of a request's client behind trusted proxies, and the network by which a rate limit
 * counts that client. Data planes call it for their rate limits (rate-limits.ts), and for the address that
 * they pass on (caller.ts).
 */

/** Matches an IPv6 address in brackets or an IPv4 address, with an optional port. */
const WITH_PORT = /^(?:\[([^\]]*)\]|([\d.]+))(?::\d+)?$/;
/** Matches the prefix of an IPv4 address that is written as an IPv6 address, as in `::ffff:192.0.2.1`. */
export const MAPPED_IPV4: RegExp = /^::ffff:(?=\d+\.)/i;
/** The length of the longest IPv6 address. Longer entries are cut, because a proxy may pass on any text. */
const ADDRESS_CHARS = 45;

/**
 * Returns the last address that is not a trusted proxy, because a client can write the earlier ones itself.
 * If all are trusted, it returns the first.
 * @param forwardedFor the addresses that the proxies have added, separated by commas
 */
export function clientBehindProxies(forwardedFor: string, isTrusted: (address: string) => boolean): string {
  const addresses = forwardedFor.split(',').map((text) => {
    const [, bracketed, plain] = WITH_PORT.exec(text.trim()) ?? [];
    return (bracketed ?? plain ?? text.trim()).replace(/[^!-~]/g, '').slice(0, ADDRESS_CHARS);
  });
  return addresses.findLast((address) => !isTrusted(address)) ?? addresses[0] ?? '';
}

/**
 * Returns the address or network that counts as one client. For IPv6 that is the /64, because a host chooses
 * any address of it (RFC 8981). A mapped IPv4 address counts as IPv4.
 */
export function clientNetwork(address: string): string {
  if (!address.includes(':')) return address;
  if (MAPPED_IPV4.test(address)) return address.replace(MAPPED_IPV4, '');
  const [head = [], tail = []] = address.split('::').map((part) => (part === '' ? [] : part.split(':')));
  const zeros = Array.from({ length: 8 - head.length - tail.length }, () => '0');
  const groups = [...head, ...zeros, ...tail].slice(0, 4);
  return `${groups.map((group) => Number.parseInt(group, 16).toString(16)).join(':')}::/64`;
}
