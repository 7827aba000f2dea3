/** Downloads a file. It follows `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY`, which Node's own `fetch` ignores. */
import { readFileSync } from 'node:fs';
import { BatonError, explain } from '../lib/errors.ts';

/** Some networks drop the connections that they do not allow. */
const CONNECT_MS = 5_000;
const SILENCE_MS = 30_000;
/** The largest download, Node, has about 55 MiB. */
const MAX_BYTES = 268_435_456;
const MAX_REDIRECTS = 5;

export function withoutLogin({ protocol, host, pathname }: URL): string {
  return `${protocol}//${host}${pathname}`;
}

/** @param url may have a user and a password, or name a file @throws BatonError `unavailable` */
export async function download(url: URL, signal?: AbortSignal): Promise<Buffer> {
  try {
    return url.protocol === 'file:' ? readFileSync(url) : await get(url, signal);
  } catch (error) {
    const cause = explain(error) || (error as NodeJS.ErrnoException).code;
    throw new BatonError('unavailable', `${withoutLogin(url)}: ${cause}`);
  }
}

async function get(url: URL, signal: AbortSignal | undefined): Promise<Buffer> {
  const { EnvHttpProxyAgent, interceptors, request } = await import('undici');
  const agent = new EnvHttpProxyAgent({
    httpProxy: proxyOf('http_proxy'),
    httpsProxy: proxyOf('https_proxy'),
    connectTimeout: CONNECT_MS,
    headersTimeout: SILENCE_MS,
    bodyTimeout: SILENCE_MS,
    maxResponseSize: MAX_BYTES,
  });
  // The signal of a request acts only once it has a connection.
  const abort = (): void => void agent.destroy(signal?.reason as Error);
  signal?.addEventListener('abort', abort);
  const login = Buffer.from(decodeURIComponent(`${url.username}:${url.password}`)).toString('base64');
  try {
    signal?.throwIfAborted();
    const { statusCode, body } = await request(withoutLogin(url) + url.search, {
      dispatcher: agent.compose(interceptors.redirect({ maxRedirections: MAX_REDIRECTS })),
      headers: url.username === '' ? {} : { authorization: `Basic ${login}` },
      // undici 7 fails an assertion if the server closes the connection while a body is paused.
      highWaterMark: MAX_BYTES,
    });
    if (statusCode === 200) return Buffer.from(await body.arrayBuffer());
    await body.dump();
    throw new Error(`status ${statusCode}`);
  } finally {
    signal?.removeEventListener('abort', abort);
    await agent.destroy();
  }
}

/** As for curl, a proxy may be written without its scheme. */
function proxyOf(variable: string): string {
  const value = process.env[variable] || process.env[variable.toUpperCase()] || '';
  return value === '' || value.includes('://') ? value : `http://${value}`;
}
