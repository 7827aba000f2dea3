/**
 * The requests of one fetch of an issuer's keys. They go through the proxy that the environment names. Callers
 * wait for these keys, and the proxy may have been set for another purpose, so a direct attempt follows if the
 * proxy fails or hangs.
 */
import { BatonError, isBatonError } from '../../lib/errors.ts';
import { limits } from '../../lib/limits.ts';
import { within } from '../../lib/waiting.ts';
import { hasProxy } from '../../os/proxy-variables.ts';
import { systemClock } from '../system/clock.ts';

export interface Reply {
  /** The document's name, for messages. */
  readonly what: string;
  readonly status: number;
  /** Empty unless the status is 200. */
  readonly text: string;
}

/** After this time the direct attempt begins. A slow proxy may still respond first. */
const PROXY_MS = limits.keySetFetchMs * 0.4;
const HEADERS = { accept: 'application/json', 'user-agent': 'baton' };

export class IssuerRequests {
  readonly #signal: AbortSignal;
  /** Once a direct attempt has won, further requests do not wait for the proxy. */
  #isDirect = false;

  constructor(signal: AbortSignal) {
    this.#signal = signal;
  }

  /** @throws BatonError `io` if there is no response. Callers read its message, so only its cause names the proxy. */
  async get(url: string, what: string): Promise<Reply> {
    if (this.#isDirect || !hasProxy(new URL(url))) return getDirectly(url, what, this.#signal);
    const over = new AbortController();
    try {
      return await this.#getEitherWay(url, what, AbortSignal.any([this.#signal, over.signal]));
    } finally {
      over.abort();
    }
  }

  async #getEitherWay(url: string, what: string, signal: AbortSignal): Promise<Reply> {
    const proxied = getByProxy(new URL(url), what, signal);
    // A proxy that inspects TLS refuses with a status of its own, inside the tunnel.
    const trusted = proxied.then((reply) =>
      reply.status === 200 || reply.status === 404 ? reply : Promise.reject(new Error('refused')),
    );
    const early = await within(systemClock, PROXY_MS, trusted).catch(() => undefined);
    if (early !== undefined) return early;
    const direct = getDirectly(url, what, signal).then((reply) => {
      this.#isDirect = true;
      return reply;
    });
    try {
      return await Promise.any([trusted, direct]);
    } catch {
      return proxied.catch(async (cause: unknown) => {
        const error: unknown = await direct.catch((failure: unknown) => failure);
        const failed = isBatonError(error) ? error.message : `the response with ${what} broke off`;
        // For a name in NO_PROXY, the first attempt was direct too, and its errors are the system's.
        const isOfProxy = isBatonError(cause) || signal.aborted;
        throw new BatonError('io', isOfProxy ? `${failed}, after the proxy had failed` : failed, { cause });
      });
    }
  }
}

async function getDirectly(url: string, what: string, signal: AbortSignal): Promise<Reply> {
  const options = { signal, redirect: 'manual', headers: HEADERS } as const;
  const { status, body } = await fetch(url, options).catch((cause: unknown) => {
    const { code = 'no response' } = (cause as { cause?: { code?: string } }).cause ?? {};
    throw new BatonError('io', `the request for ${what} failed with ${code}`, { cause });
  });
  if (status === 200) return { what, status, text: await textOf(body ?? [], what) };
  await body?.cancel();
  return { what, status, text: '' };
}

async function getByProxy(url: URL, what: string, signal: AbortSignal): Promise<Reply> {
  const { outboundAgent } = await import('../../os/outbound.ts');
  const { keySetFetchMs: waitMs, keySetBytes: maxBytes } = limits;
  signal.throwIfAborted();
  const agent = outboundAgent({ connectMs: waitMs, silenceMs: waitMs, maxBytes }, url);
  // A request's own signal would not end the wait for its tunnel.
  signal.addEventListener('abort', () => void agent.destroy());
  const { statusCode: status, body } = await agent.request({
    origin: url.origin,
    path: url.pathname + url.search,
    method: 'GET',
    headers: HEADERS,
    highWaterMark: maxBytes + 1,
  });
  if (status === 200) return { what, status, text: await textOf(body, what) };
  body.on('error', () => undefined);
  return { what, status, text: '' };
}

async function textOf(body: AsyncIterable<Uint8Array> | readonly [], what: string): Promise<string> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of body) {
    bytes += chunk.length;
    if (bytes > limits.keySetBytes)
      throw new BatonError('io', `${what} has more than ${limits.keySetBytes} bytes`);
    chunks.push(chunk);
  }
  return new TextDecoder().decode(Buffer.concat(chunks));
}
