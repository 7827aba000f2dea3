/**
 * Determines a request's client address, host, scheme, port and path prefix, which a function receives in the
 * `X-Forwarded-*` headers (headers.ts). They come from the connection, or from the headers of a trusted proxy
 * in front of the data plane. Rate limits, redirects to HTTPS and traces use them too.
 */
import { clientBehindProxies } from '../../core/access/client-address.ts';
import type { HeaderList, InboundRequest } from '../../ports/http-front.ts';
import { headerOf, valuesOf, type Caller } from './headers.ts';

/** Matches `function/NAME` in a path that starts with `/function/` or `/async-function/`. */
const FUNCTION_PATH = /(?<=^\/(?:async-)?)function\/[^/?]+/;
const HOST = /^(?:[A-Za-z0-9_.~-]+|\[[0-9A-Fa-f:.]+\])(?::\d{1,5})?$/;
const SCHEME = /^(?:http|ws)s?$/i;
const ADDRESS = /^[0-9A-Fa-f:.]{2,45}$/;
const PORT = /^\d{1,5}$/;
const PREFIX = /^(?:\/[\w.~%-]+)+\/?$/;
const DEFAULT_PORTS = { http: '80', https: '443' } as const;

type Arrived = Pick<InboundRequest, 'headers' | 'target' | 'remoteAddress' | 'isEncrypted'>;

/**
 * Returns the caller as the function is to see it. The headers of a trusted proxy override the connection.
 * The other parameters are those of {@link callerOf}.
 */
export function callerToTell(
  request: Arrived,
  target: string,
  functionName: string,
  isTrustedProxy: (address: string) => boolean,
  stripped?: string,
): Caller {
  const seen = callerOf(request, target, functionName, stripped);
  if (!isTrustedProxy(request.remoteAddress)) return seen;
  const told = callerByProxy(request.headers, seen);
  return {
    realIp: clientBehindProxies(forwardedFor(request.headers) ?? told.client, isTrustedProxy),
    ...told,
  };
}

/**
 * Returns the caller as the connection and `Host` show it.
 * @param target the path and query that the function gets
 * @param functionName stands in for a missing `Host`
 * @param stripped the path prefix that was removed by a host route, a rule that maps a host and path to a
 * function. It is undefined if no such route matched.
 */
export function callerOf(request: Arrived, target: string, functionName: string, stripped?: string): Caller {
  const { headers, remoteAddress } = request;
  const named = headerOf(headers, 'host') ?? '';
  const host = named === '' ? functionName : named;
  const path = request.target === target ? undefined : FUNCTION_PATH.exec(request.target)?.[0];
  const prefix = stripped ?? (path === undefined ? '' : `/${path}`);
  const proto = request.isEncrypted ? 'https' : 'http';
  return { client: remoteAddress, host, proto, port: portOf(host) ?? DEFAULT_PORTS[proto], prefix };
}

/**
 * Returns the caller as a proxy's headers describe it.
 * @param seen supplies the client, host and scheme if the proxy names none, and the end of the prefix
 */
export function callerByProxy(headers: HeaderList, seen: Caller): Caller {
  const forwarded = firstForwarded(headerOf(headers, 'forwarded') ?? '');
  const said = (name: string, allowed: RegExp): string | undefined => {
    const value = headerOf(headers, name)?.split(',', 1)[0]?.trim() ?? forwarded.get(name);
    return value !== undefined && allowed.test(value) ? value : undefined;
  };
  const host = said('x-forwarded-host', HOST) ?? seen.host;
  // Traefik sends `ws` or `wss` as the scheme of a WebSocket.
  const scheme = said('x-forwarded-proto', SCHEME) ?? said('x-forwarded-scheme', SCHEME);
  const isSecure =
    scheme === undefined ? said('x-forwarded-ssl', /^on$/i) !== undefined : /^(?:https|wss)$/i.test(scheme);
  const proto = isSecure ? 'https' : scheme === undefined ? seen.proto : 'http';
  return {
    client:
      valuesOf(headers, 'x-forwarded-for') ??
      forwarded.get('x-forwarded-for') ??
      said('x-real-ip', ADDRESS) ??
      seen.client,
    host,
    proto,
    port: said('x-forwarded-port', PORT) ?? portOf(host) ?? DEFAULT_PORTS[proto],
    prefix: `${said('x-forwarded-prefix', PREFIX)?.replace(/\/+$/, '') ?? ''}${seen.prefix}`,
  };
}

/**
 * Returns the addresses that proxies have recorded in `X-Forwarded-For`, or else in `Forwarded`, the client's
 * first. Returns undefined if the request has neither header.
 */
export function forwardedFor(headers: HeaderList): string | undefined {
  const fromElement = (element: string): string => firstForwarded(element).get('x-forwarded-for') ?? '';
  return (
    valuesOf(headers, 'x-forwarded-for') ?? valuesOf(headers, 'forwarded')?.split(',').map(fromElement).join()
  );
}

/**
 * Parses the first element of `Forwarded` (RFC 7239, section 4), which is about the caller. The keys are the
 * names of the equivalent `X-Forwarded-*` headers.
 */
function firstForwarded(value: string): ReadonlyMap<string, string> {
  const pairs = value.split(',', 1)[0]?.split(';') ?? [];
  return new Map(
    pairs.map((pair) => {
      const [name = '', ...rest] = pair.split('=');
      return [
        `x-forwarded-${name.trim().toLowerCase()}`,
        rest
          .join('=')
          .trim()
          .replace(/^"(.*)"$/, '$1'),
      ];
    }),
  );
}

const portOf = (host: string): string | undefined => /:(\d{1,5})$/.exec(host)?.[1];
