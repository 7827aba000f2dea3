/**
 * Reads and sets the data plane's own cookies, which keep a caller on one sandbox (affinity.ts) or a browser
 * on one revision (visit.ts).
 */
import type { HeaderList } from '../../ports/http-front.ts';

/** Returns the cookie's value, which is empty if the request has no such cookie. */
export function cookieOf(headers: HeaderList, cookieName: string): string {
  const pairs = headers.flatMap(([name, value]) => (name === 'cookie' ? value.split(';') : []));
  const pair = pairs.map((text) => text.trim()).find((text) => text.startsWith(`${cookieName}=`));
  return pair?.slice(cookieName.length + 1) ?? '';
}

/** Adds a session cookie to a response. An empty value makes the browser delete it. */
export function setCookie(headers: [string, string][], name: string, value: string, isHttps: boolean): void {
  // Browsers send a cookie to another site only with SameSite=None, which requires Secure.
  const scope = isHttps ? 'Secure; SameSite=None' : 'SameSite=Lax';
  const expiry = value === '' ? '; Max-Age=0' : '';
  headers.push(['set-cookie', `${name}=${value}; Path=/; HttpOnly; ${scope}${expiry}`]);
}
