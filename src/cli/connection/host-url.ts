/**
 * A function's address by host name. Web applications need it: their links and redirects begin at the root.
 */
import { DEFAULT_DOMAIN } from '../../lib/host-port.ts';

/**
 * Names below `localhost` lead to this machine (RFC 6761, section 6.3), so only its own data planes can be
 * called by them.
 */
const LOCAL = /^(https?):\/\/(?:127\.\d+\.\d+\.\d+|localhost|\[::1\])(:\d+)?\/function\/([^/]+)$/;

/** @param url of a function, by path @returns undefined: no address by host name is known */
export function hostUrl(url: string): string | undefined {
  const [, scheme, port = '', address] = LOCAL.exec(url) ?? [];
  return address === undefined ? undefined : `${scheme}://${address}.${DEFAULT_DOMAIN}${port}`;
}

/** Puts the URL of a site or a program before the others, and lists none twice. */
export function inPrintedOrder(
  { applicationUrl }: { readonly applicationUrl?: string | undefined },
  urls: readonly (string | undefined)[],
): readonly string[] {
  const others = urls.filter((url) => `${url}/` !== applicationUrl);
  return [...new Set([applicationUrl, ...others])].filter((url) => url !== undefined);
}
