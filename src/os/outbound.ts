/**
 * Connections to servers outside the cluster. They follow `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY`, which
 * Node ignores. Import it on demand.
 */
import { EnvHttpProxyAgent, Pool, type Dispatcher } from 'undici';
import { BatonError } from '../lib/errors.ts';
import { hasProxy, proxyOf } from './proxy-variables.ts';

export interface OutboundLimits {
  readonly connectMs: number;
  readonly silenceMs: number;
  /** Of a response. */
  readonly maxBytes?: number;
}

/** undici offers HTTP/2 by default. The limits here and the callers' handling of errors assume HTTP/1.1. */
const HTTP_1 = { allowH2: false } as const;

/**
 * Destroy it after use.
 * @param only the server of all its requests. Then only the variable of that scheme counts, and none for
 *   loopback or a range in `NO_PROXY`
 * @throws BatonError `invalid-argument` that names a wrong variable
 */
export function outboundAgent(
  { connectMs, silenceMs, maxBytes = -1 }: OutboundLimits,
  only?: URL,
): Dispatcher {
  const isProxied = (protocol: string): boolean =>
    only === undefined || (only.protocol === protocol && hasProxy(only));
  return new EnvHttpProxyAgent({
    httpProxy: isProxied('http:') ? proxyOf('HTTP_PROXY') : '',
    httpsProxy: isProxied('https:') ? proxyOf('HTTPS_PROXY') : '',
    // By default undici tunnels only HTTPS. With tunnels for HTTP too, all errors of a proxy name it.
    proxyTunnel: true,
    ...HTTP_1,
    proxyTls: HTTP_1,
    requestTls: HTTP_1,
    clientFactory: (proxy, options) => new Tunnels(proxy, { headersTimeout: silenceMs, ...options }),
    connectTimeout: connectMs,
    headersTimeout: silenceMs,
    bodyTimeout: silenceMs,
    maxResponseSize: maxBytes,
  });
}

/** Its errors name the proxy. */
class Tunnels extends Pool {
  override async connect(options: Dispatcher.ConnectOptions): Promise<Dispatcher.ConnectData> {
    const failure = (cause: string): BatonError =>
      new BatonError('unavailable', `the proxy ${String(options.origin)} opens no tunnel (${cause})`);
    const tunnel = await super.connect(options).catch((error: unknown) => {
      throw failure(connectionCode(error));
    });
    if (tunnel.statusCode === 200) return tunnel;
    tunnel.socket.on('error', () => undefined).destroy();
    throw failure(`status ${tunnel.statusCode}`);
  }
}

/** The code of a failed request, with the system's names instead of undici's. */
export function connectionCode(error: unknown): string {
  const { code = 'unknown cause' } = error as NodeJS.ErrnoException;
  if (/^UND_ERR_\w+_TIMEOUT$/.test(code)) return 'ETIMEDOUT';
  return code === 'UND_ERR_SOCKET' ? 'ECONNRESET' : code;
}

/** The user and password of the URL, as a header for basic authentication. */
export function loginHeader({ username, password }: URL): Record<string, string> {
  if (username === '' && password === '') return {};
  return {
    authorization: `Basic ${Buffer.from(decodeURIComponent(`${username}:${password}`)).toString('base64')}`,
  };
}
