/**
 * The requests of one fetch of an issuer's keys. They go through the proxy that the environment names.
 * Callers wait for these keys, and the proxy may have been set for another purpose, so a direct attempt
 * follows if the proxy fails or hangs.
 */
import { BatonError, isBatonError } from '../../lib/errors.ts';
import { limits } from '../../lib/limits.ts';
import { within } from '../../lib/waiting.ts';
import { hasProxy } from '../../os/proxy-variables.ts';
import { systemClock } from '../../os/clock.ts';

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

/** The requests of one attempt. */
export class IssuerRequests {
  hasAskedProxy = false;
  /** Whether the last request has got a response, so that a failure lies in its content. */
  hasResponse = false;
  readonly #signal: AbortSignal;
  readonly #isDirect: boolean;

  constructor(signal: AbortSignal, way: 'direct' | 'by-proxy') {
    this.#signal = signal;
    this.#isDirect = way === 'direct';
  }

  async get(url: string, what: string): Promise<Reply> {
    const isProxied = !this.#isDirect && hasProxy(new URL(url));
    this.hasAskedProxy ||= isProxied;
    this.hasResponse = false;
    const reply = await (isProxied ? getByProxy : getDirectly)(url, what, this.#signal);
    this.hasResponse = true;
    return reply;
  }
}

/**
 * Runs the attempt through the proxy, and directly too unless that succeeds soon. The whole attempt is
 * repeated, because one response does not show whether the issuer or the proxy has sent it.
 * @throws BatonError `io`. Callers read its message, so only its cause names the proxy.
 */
export async function eitherWay<T extends object>(
  attempt: (requests: IssuerRequests) => Promise<T>,
): Promise<T> {
  const over = new AbortController();
  const { signal } = over;
  const deadline = systemClock.after(limits.keySetFetchMs, () => over.abort());
  const [first, second] = [new IssuerRequests(signal, 'by-proxy'), new IssuerRequests(signal, 'direct')];
  try {
    const proxied = attempt(first);
    const early = await within(systemClock, PROXY_MS, proxied).catch(() => undefined);
    if (early !== undefined || !first.hasAskedProxy) return await proxied;
    return await Promise.any([proxied, attempt(second)]).catch(({ errors }: AggregateError) => {
      const [cause, error] = errors as unknown[];
      if (first.hasResponse) throw cause;
      // For a name in NO_PROXY, the first attempt was direct too, and its errors are the system's.
      const isOfProxy = isBatonError(cause) || signal.aborted;
      if (second.hasResponse || !isOfProxy || !isBatonError(error)) throw error;
      throw new BatonError('io', `${error.message}, after the proxy had failed`, { cause });
    });
  } finally {
    deadline.cancel();
    over.abort();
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

async function getByProxy(address: string, what: string, signal: AbortSignal): Promise<Reply> {
  const { outboundAgent } = await import('../../os/outbound.ts');
  const url = new URL(address);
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
