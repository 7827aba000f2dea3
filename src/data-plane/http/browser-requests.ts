/**
 * Recognizes a browser's requests for pages and for their files. visit.ts uses this to keep a browser on one
 * revision while traffic is split. Browsers send the `Sec-Fetch-*` headers only over HTTPS and to localhost,
 * so most checks fall back to other headers.
 */
import { hasHashedName } from '../../lib/hashed-name.ts';
import type { HeaderList, InboundRequest } from '../../ports/http-front.ts';
import { headerOf } from './headers.ts';

type RequestHead = Pick<InboundRequest, 'method' | 'headers' | 'body' | 'upgrade'>;

const FRAMES: ReadonlySet<string | undefined> = new Set(['iframe', 'frame', 'embed', 'object']);
const CODE = /\.(?:m?js|css|wasm)$/;
const PROXY_HEADER = /^(?:via|forwarded|cdn-loop|x-real-ip|x-forwarded-.*)$/;

/**
 * Classifies a navigation, and returns undefined for any other request. A `page` replaces the open page. A
 * `part` is a form, frame or prefetch, which belongs to the open page.
 */
export function navigationOf({ method, headers }: RequestHead): 'page' | 'part' | undefined {
  const mode = headerOf(headers, 'sec-fetch-mode');
  const destination = headerOf(headers, 'sec-fetch-dest');
  const isNavigation =
    mode === undefined && destination === undefined
      ? isHtml(headerOf(headers, 'accept'))
      : mode === 'navigate' || destination === 'document';
  if (!isNavigation) return undefined;
  const isPrefetch = headerOf(headers, 'sec-purpose') !== undefined;
  return method !== 'GET' || isPrefetch || FRAMES.has(destination) ? 'part' : 'page';
}

export function isFromBrowser(headers: HeaderList): boolean {
  return headerOf(headers, 'sec-fetch-dest') !== undefined || hasBrowserAgent(headers);
}

function hasBrowserAgent(headers: HeaderList): boolean {
  return headerOf(headers, 'user-agent')?.startsWith('Mozilla/') === true;
}

/** Whether a page of the same origin has made the request. */
export function isSameOrigin(headers: HeaderList): boolean {
  const site = headerOf(headers, 'sec-fetch-site');
  return site === undefined ? namesOwnHost(headers) === true : site === 'same-origin';
}

/**
 * Whether `Origin` or `Referer` names the request's own host, or undefined if there is neither. This is the
 * fallback for requests without `Sec-Fetch-Site`.
 */
export function namesOwnHost(headers: HeaderList): boolean | undefined {
  const page = headerOf(headers, 'origin') ?? headerOf(headers, 'referer');
  return page === undefined ? undefined : page.split('/', 3)[2] === headerOf(headers, 'host');
}

/**
 * Returns the path of the page in `Referer`. Returns undefined if there is no `Referer`, or if it names no
 * page but a script or style sheet that loads further files.
 */
export function referringPageOf(headers: HeaderList): string | undefined {
  const path = /^https?:\/\/[^/]+(\/[^?]*)/.exec(headerOf(headers, 'referer') ?? '')?.[1];
  return path === undefined || CODE.test(path) ? undefined : path;
}

/**
 * Whether the connection is the browser's own, so that no shared cache is on the way. CDNs and most proxies
 * add a header. nginx adds none by default, but sends neither HTTP/2 nor the `Connection: keep-alive` of
 * browsers.
 */
export function isUnproxied({ headers, protocol }: Pick<InboundRequest, 'headers' | 'protocol'>): boolean {
  const isLikeBrowser = protocol === 'HTTP/2' || headerOf(headers, 'connection') === 'keep-alive';
  return isLikeBrowser && hasBrowserAgent(headers) && !headers.some(([name]) => PROXY_HEADER.test(name));
}

export function isPage(status: number, response: HeaderList): boolean {
  return status === 200 && isHtml(headerOf(response, 'content-type'));
}

/**
 * Classifies a request for a file of a web application's build. A `hashed` file has a hash in its name, so
 * the name belongs to one build. `code` is any other script, style sheet or WebAssembly module. Returns
 * undefined for other requests, and for those that cannot be sent again to another revision.
 */
export function buildFileOf(request: RequestHead, target: string): 'hashed' | 'code' | undefined {
  if (request.method !== 'GET' || request.body !== undefined || request.upgrade !== undefined)
    return undefined;
  const path = target.split('?', 1)[0] ?? '';
  if (hasHashedName(path)) return 'hashed';
  return CODE.test(path) ? 'code' : undefined;
}

/**
 * Whether the response shows that the revision lacks the file. Besides a 404, HTML in place of a script or
 * style sheet counts: the server of a single-page application responds to any unknown path with its page.
 */
export function isMissingFile(request: RequestHead, status: number, response: HeaderList): boolean {
  if (status !== 200) return status === 404;
  const destination = headerOf(request.headers, 'sec-fetch-dest');
  return (destination === 'script' || destination === 'style') && isHtml(headerOf(response, 'content-type'));
}

const isHtml = (types: string | undefined): boolean => types?.startsWith('text/html') === true;
