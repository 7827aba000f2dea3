/** Downloads a file. */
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
  const { interceptors, request } = await import('undici');
  const { loginHeader, outboundAgent } = await import('./outbound.ts');
  const agent = outboundAgent({ connectMs: CONNECT_MS, silenceMs: SILENCE_MS, maxBytes: MAX_BYTES });
  // The signal of a request acts only once it has a connection.
  const abort = (): void => void agent.destroy(signal?.reason as Error);
  signal?.addEventListener('abort', abort);
  try {
    signal?.throwIfAborted();
    const { statusCode, body } = await request(withoutLogin(url) + url.search, {
      dispatcher: agent.compose(interceptors.redirect({ maxRedirections: MAX_REDIRECTS })),
      headers: loginHeader(url),
    });
    if (statusCode === 200) return Buffer.from(await body.arrayBuffer());
    await body.dump();
    throw new Error(`status ${statusCode}`);
  } finally {
    signal?.removeEventListener('abort', abort);
    await agent.destroy();
  }
}
