/** Signed requests to an authority (RFC 8555, section 6). */
import { createPrivateKey, createPublicKey, type KeyObject } from 'node:crypto';
import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { Agent, request } from 'node:https';
import { FlattenedSign, type FlattenedJWS, type JWK } from 'jose';
import { z } from 'zod';
import { AcmeError, type AcmeLogin } from '../../ports/acme.ts';
import { demandSuccess, parsed, typeOf, type Response } from './responses.ts';

const CONNECT_MS = 15_000;
const IDLE_MS = 15_000;
/** ZeroSSL at times takes over a minute: https://github.com/acmesh-official/acme.sh/issues/4645 */
const RESPONSE_MS = 180_000;
const MAX_RESPONSE_BYTES = 1_048_576;
/** Authorities forget a nonce after a while. */
const NONCE_MS = 30_000;
const MAX_NONCES = 8;
const NONCE_RETRIES = 5;
const DIRECTORY_MS = 86_400_000;

/** RFC 8555, section 7.1.1, and RFC 9773, section 3. */
const DIRECTORY = z.object({
  newNonce: z.string(),
  newAccount: z.string(),
  newOrder: z.string(),
  renewalInfo: z.string().optional().catch(undefined),
  meta: z
    .object({
      termsOfService: z.url().max(2_048).catch(''),
      externalAccountRequired: z.boolean().catch(false),
    })
    .catch({ termsOfService: '', externalAccountRequired: false }),
});

export interface Directory {
  readonly newNonce: string;
  readonly newAccount: string;
  readonly newOrder: string;
  readonly renewalInfo?: string | undefined;
  readonly meta: { readonly termsOfService: string; readonly externalAccountRequired: boolean };
}

/** The members of a P-256 key, in the order that its thumbprint needs (RFC 7638, section 3.2). */
export function publicJwkOf(key: string): JWK {
  const { x = '', y = '' } = createPublicKey(key).export({ format: 'jwk' });
  return { crv: 'P-256', kty: 'EC', x, y };
}

/** @param payload null is the empty payload of a POST-as-GET request */
const signerOf = (payload: object | null): FlattenedSign =>
  new FlattenedSign(Buffer.from(payload === null ? '' : JSON.stringify(payload)));

export class Transport {
  readonly #directoryUrl: string;
  readonly #key: KeyObject;
  readonly #jwk: JWK;
  readonly #agent: Agent;
  #directory: { readonly directory: Directory; readonly atMs: number } | undefined;
  #nonces: { readonly nonce: string; readonly atMs: number }[] = [];

  constructor({ directory, key, ca }: AcmeLogin) {
    this.#directoryUrl = directory;
    this.#key = createPrivateKey(key);
    this.#jwk = publicJwkOf(key);
    this.#agent = new Agent({ keepAlive: true, timeout: IDLE_MS, ...(ca !== '' && { ca }) });
  }

  async directory(): Promise<Directory> {
    const atMs = performance.now();
    if (this.#directory === undefined || atMs - this.#directory.atMs > DIRECTORY_MS)
      this.#directory = { directory: parsed(DIRECTORY, (await this.get(this.#directoryUrl)).data), atMs };
    return this.#directory.directory;
  }

  async get(url: string): Promise<Response> {
    return demandSuccess(await this.#send(url, 'GET'));
  }

  /**
   * Repeats the request after a rejected nonce. The caller judges any other response.
   * @param account its URL; empty: the request has the public key instead
   */
  async post(url: string, payload: object | null, account: string): Promise<Response> {
    const signer = account === '' ? { jwk: this.#jwk } : { kid: account };
    for (let retries = 0; ; retries++) {
      const header = { alg: 'ES256', url, nonce: await this.#takeNonce(), ...signer };
      const signed = await signerOf(payload).setProtectedHeader(header).sign(this.#key);
      const response = await this.#send(url, 'POST', JSON.stringify(signed));
      const nonce = response.headers['replay-nonce'];
      if (typeof nonce === 'string')
        this.#nonces = [...this.#nonces, { nonce, atMs: performance.now() }].slice(-MAX_NONCES);
      if (typeOf(response.data) !== 'badNonce' || retries === NONCE_RETRIES) return response;
    }
  }

  /** The field `externalAccountBinding` of a request to `url` (RFC 8555, section 7.3.4). */
  bind({ keyId, hmacKey }: NonNullable<AcmeLogin['binding']>, url: string): Promise<FlattenedJWS> {
    return signerOf(this.#jwk)
      .setProtectedHeader({ alg: 'HS256', kid: keyId, url })
      .sign(Buffer.from(hmacKey, 'base64url'));
  }

  /** Uses the nonces of earlier responses, which halves the requests (RFC 8555, section 7.2). */
  async #takeNonce(): Promise<string> {
    const last = this.#nonces.pop();
    if (last !== undefined && performance.now() - last.atMs < NONCE_MS) return last.nonce;
    const response = demandSuccess(await this.#send((await this.directory()).newNonce, 'HEAD'));
    return parsed(z.string(), response.headers['replay-nonce']);
  }

  async #send(url: string, method: string, body?: string): Promise<Response> {
    if (!url.startsWith('https://') || !URL.canParse(url))
      throw new AcmeError({ kind: 'outage', reason: 'the authority sent a URL that is not https' });
    const headers = {
      'user-agent': 'baton',
      ...(body !== undefined && { 'content-type': 'application/jose+json' }),
    };
    const late = new AbortController();
    const { signal } = late;
    const limit = (awaited: string, ms: number): NodeJS.Timeout =>
      setTimeout(() => late.abort(`no ${awaited} in ${ms / 1_000} s`), ms).unref();
    const connecting = limit('connection', CONNECT_MS);
    const responding = limit('response', RESPONSE_MS);
    try {
      const sent = request(url, { method, headers, signal, agent: this.#agent });
      // The request is written once the handshake is complete.
      sent.once('finish', () => clearTimeout(connecting));
      // An error after the headers also ends the body.
      sent.on('error', () => undefined).end(body);
      const [response] = (await once(sent, 'response')) as [IncomingMessage];
      return { status: response.statusCode ?? 0, headers: response.headers, data: await dataOf(response) };
    } catch (error) {
      const { code, message } = error as NodeJS.ErrnoException;
      const cause = signal.aborted ? String(signal.reason) : message || code;
      const reason = `cannot reach the authority at ${new URL(url).host}: ${cause}`;
      throw new AcmeError({ kind: 'outage', reason });
    } finally {
      clearTimeout(connecting);
      clearTimeout(responding);
    }
  }
}

async function dataOf(response: IncomingMessage): Promise<unknown> {
  let text = '';
  for await (const chunk of response.setEncoding('utf8')) {
    text += chunk as string;
    if (text.length > MAX_RESPONSE_BYTES) throw new Error('its response is over 1 MiB');
  }
  try {
    return JSON.parse(text) as unknown;
  } catch {
    return text;
  }
}
