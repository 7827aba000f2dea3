/** The base URL under which callers reach a data plane. */

export const ORIGIN_HINT = 'write https://HOST[:PORT] or http://HOST[:PORT], without a path';

/** A DNS name or an IP address, as a URL has it after parsing. */
const HOST = /^(?:[\w.-]{1,253}|\[[\da-f:]+\])$/;

/**
 * In lower case, without a default port or a final slash. Undefined: the text is not an HTTP URL, or has more
 * than an origin.
 */
export function originOf(text: string): string | undefined {
  if (!/^https?:\/\//i.test(text) || !URL.canParse(text)) return undefined;
  const { origin, href, hostname, port } = new URL(text);
  return href === `${origin}/` && HOST.test(hostname) && port !== '0' ? origin : undefined;
}
