/**
 * Replaces production's host names by those of a preview in texts, such as a function's variables, so that
 * the preview calls its own functions (docs/reference/cli.md#baton-preview). A preview is a temporary copy of
 * a project beside production. preview-document.ts applies this to the keys of a function.
 *
 * A route is a host name, optionally with a path, that leads to a function. A URL stays as it is if no route
 * of the project serves its path or one below it, and it does not call one of the project's functions by
 * name. If an origin in `cors.origins` would thus still lead to production, it stays, and the preview's form
 * of it is added.
 */
import { domainToASCII } from 'node:url';
import { joinAddress } from '../../core/model/functions/address.ts';
import { splitRoute, wildcardOf, type HostRoute } from '../../core/model/functions/host-route.ts';
import type { FunctionName } from '../../lib/ids.ts';

export interface HostFacts {
  readonly preview: string;
  /** The functions of the project, by their names in production. */
  readonly functions: readonly string[];
  /** The routes of production that have a copy in the preview. */
  readonly routes: readonly HostRoute[];
  /**
   * The routes that the cluster has for production, at least for the hosts that {@link hostsIn} finds in the
   * texts.
   */
  readonly deployed: readonly HostRoute[];
  /**
   * The addresses of the data planes. Each function is reachable there as `NAME.DOMAIN` and under
   * `/function/NAME`.
   */
  readonly dataPlanes: readonly {
    readonly url: string;
    readonly internalUrl?: string | undefined;
    readonly domain?: string | undefined;
  }[];
  /** The hosts that stay as they are written. */
  readonly verbatim: readonly string[];
}

/**
 * Matches a possible host in a text, with its port and path. `before` is the scheme, or the part of a mail
 * address or user up to the `@`.
 */
const MENTION =
  /(?<![\p{L}\d_.*@-])(?<before>[a-z][a-z\d+.-]{0,30}:\/\/(?:[^\s/@,"']*@)?|[\w.+-]*@)?(?<host>(?:\*\.)?[\p{L}\d_-]+(?:\.[\p{L}\d_-]+)*)(?<port>:\d+)?(?<path>\/[\w./~%-]*)?/giu;
/** Matches the beginning of a URL that is encoded in another's query, as in `?redirect_uri=`. */
const ENCODED_URL = /\bhttps?%3A%2F%2F(?:[\w.-]|%3A|%2F)+/gi;
/**
 * Matches the schemes that can lead to a data plane, and a missing one. Others, such as `postgres://`,
 * cannot.
 */
const WEB = /^(?:$|(?:https?|wss?|grpcs?):)/i;
/** Matches a path that calls a function by its name, which is the second group. */
const BY_PATH = /^(\/(?:async-)?function\/)([^/]+)/;

interface Mention {
  readonly before?: string;
  readonly host: string;
  readonly port?: string;
  readonly path?: string;
}

/**
 * Returns the preview's form of a route: `shop.example.com/api` becomes `pr-12.shop.example.com/api`, and
 * `*.example.com` becomes `*.pr-12.example.com`.
 */
export const inPreview = (pattern: string, preview: string): string =>
  pattern.replace(/^(\*\.)?/, `$1${preview}.`);

/**
 * Returns the possible hosts in the texts of this value, each with the wildcard that would cover it. Most of
 * the results are ordinary words. Encoded URLs are not decoded.
 */
export function hostsIn(value: unknown): string[] {
  if (typeof value === 'object') return Object.values(value ?? {}).flatMap(hostsIn);
  if (typeof value !== 'string') return [];
  const hosts = Array.from(value.matchAll(MENTION), ({ groups }) => normalized(groups?.['host'] ?? ''));
  return hosts.flatMap((host) => [host, wildcardOf(host) ?? host]);
}

export class PreviewHosts {
  readonly #facts: HostFacts;
  readonly #verbatim: ReadonlySet<string>;

  constructor(facts: HostFacts) {
    this.#facts = facts;
    this.#verbatim = new Set(facts.verbatim.map(normalized));
  }

  /** Returns the text with the preview's hosts and function names in place of production's. */
  moved(text: string): string {
    return text
      .replaceAll(MENTION, (all: string, ...rest: unknown[]) => this.#moved(rest.at(-1) as Mention) ?? all)
      .replaceAll(ENCODED_URL, (all) => {
        const url = all.replaceAll(/%3A/gi, ':').replaceAll(/%2F/gi, '/');
        const moved = this.moved(url);
        return moved === url ? all : encodeURIComponent(moved);
      });
  }

  /**
   * Returns the CORS origins that replace this one. A page of the preview has another origin, also if it is
   * deployed later, or if a wildcard route serves it.
   */
  origins(origin: string): string[] {
    // A wildcard of CORS covers any number of labels, so it also covers the preview's hosts.
    if (origin.includes('*')) return [origin];
    const moved = this.moved(origin);
    const [host] = this.ofProduction(moved);
    if (host === undefined) return [moved];
    const { preview } = this.#facts;
    const isExact = this.#routesOf(host).length > 0;
    const own = isExact ? inPreview(host, preview) : host.replace('.', `.${preview}.`);
    return [origin, origin.replace(host, own)];
  }

  /**
   * Returns the hosts in the text that have a route of production. It leaves out those in
   * `HostFacts.verbatim`, the preview's own, and those whose scheme cannot lead to a data plane.
   */
  ofProduction(text: string): string[] {
    const hosts = [...text.matchAll(MENTION)].flatMap(({ groups = {} }) =>
      WEB.test(groups['before'] ?? '') ? [normalized(groups['host'] ?? '')] : [],
    );
    const isRouted = (host: string): boolean =>
      [host, wildcardOf(host) ?? host].some((one) => this.#routesOf(one).length > 0);
    const isOwn = (host: string): boolean => host.startsWith(`${this.#facts.preview}.`);
    return [...new Set(hosts)].filter((host) => isRouted(host) && !isOwn(host) && !this.#verbatim.has(host));
  }

  #routesOf(host: string): HostRoute[] {
    const { routes, deployed } = this.#facts;
    return [...routes, ...deployed].filter((route) => splitRoute(route).host === host);
  }

  /** Returns the preview's form of one URL or host, or undefined if it stays as it is. */
  #moved({ before = '', host: written, port = '', path = '' }: Mention): string | undefined {
    const { preview, functions, routes, dataPlanes } = this.#facts;
    const host = normalized(written);
    if (!WEB.test(before) || this.#verbatim.has(host)) return undefined;
    const isServed = routes.map(splitRoute).some((route) => route.host === host && overlap(route.path, path));
    if (isServed) return before + inPreview(written, preview) + port + path;
    for (const { url, internalUrl, domain } of dataPlanes) {
      const name = functions.find((one) => host === `${one}.${domain}`) as FunctionName | undefined;
      if (name !== undefined) return `${before}${joinAddress(name, preview)}.${domain}${port}${path}`;
      const [, , called = ''] = BY_PATH.exec(path) ?? [];
      if (functions.includes(called) && [url, internalUrl].some((one) => one?.endsWith(`//${host}${port}`)))
        return (
          before + written + port + path.replace(BY_PATH, `$1${joinAddress(called as FunctionName, preview)}`)
        );
    }
    return undefined;
  }
}

const normalized = (host: string): string => domainToASCII(host) || host.toLowerCase();

/** Whether either path contains the other. A base URL also leads to the routes below it. */
function overlap(routePath: string, path: string): boolean {
  const [route, own] = [`${routePath}/`, `${path.replace(/\/$/, '')}/`];
  return own.startsWith(route) || route.startsWith(own);
}
