/** The requests of one account (RFC 8555, section 7), and its renewal information (RFC 9773). */
import { z } from 'zod';
import type { Chain } from '../../core/model/cluster/https.ts';
import { explain } from '../../lib/errors.ts';
import { AcmeError, type AcmeLogin, type AcmeSession } from '../../ports/acme.ts';
import { requestFor } from '../../tls/authority.ts';
import { readBundle } from '../../tls/bundle.ts';
import { demandSuccess, detailOf, parsed, retryAfterOf, typeOf, type Response } from './responses.ts';
import { Transport } from './transport.ts';

const url = z.string().max(2_048);
const ORDER = z.object({
  status: z.string(),
  authorizations: z.array(url).default([]),
  finalize: url.default(''),
  certificate: url.default(''),
  error: z.unknown().optional(),
});
const AUTHORIZATION = z.object({
  status: z.string(),
  challenges: z.array(z.object({ type: z.string(), url, status: z.string(), error: z.unknown().optional() })),
});
const time = z.string().transform(Date.parse).pipe(z.number());
const ADVICE = z.object({ suggestedWindow: z.object({ start: time, end: time }) });

const rejected = (reason: string): AcmeError => new AcmeError({ kind: 'rejected', reason });

export class Session implements AcmeSession {
  readonly #login: AcmeLogin;
  readonly #transport: Transport;
  /** The orders whose challenge was answered. Some authorities report it as pending while they validate. */
  readonly #answered = new Set<string>();

  constructor(login: AcmeLogin) {
    this.#login = login;
    this.#transport = new Transport(login);
  }

  async register(): ReturnType<AcmeSession['register']> {
    const { email, binding } = this.#login;
    const { newAccount, meta } = await this.#transport.directory();
    if (binding === undefined && meta.externalAccountRequired)
      throw rejected('the authority needs an external account binding');
    const contact = email === '' ? [] : [`mailto:${email}`];
    const externalAccountBinding = binding && (await this.#transport.bind(binding, newAccount));
    const request = { termsOfServiceAgreed: true, contact, externalAccountBinding };
    const response = demandSuccess(await this.#transport.post(newAccount, request, ''));
    const account = parsed(url, response.headers['location']);
    // The account of a known key is returned unchanged.
    if (response.status === 200) demandSuccess(await this.#transport.post(account, { contact }, account));
    return { url: account, terms: meta.termsOfService };
  }

  async place(host: string, replaces: string): Promise<string> {
    const identifiers = [{ type: 'dns', value: host }];
    const response = await this.#post((await this.#transport.directory()).newOrder, {
      identifiers,
      ...(replaces !== '' && { replaces }),
    });
    // An order that was lost may have replaced the certificate already (RFC 9773, section 5).
    const isRefused =
      response.status === 409 || ['malformed', 'unauthorized'].includes(typeOf(response.data));
    if (replaces !== '' && isRefused) return this.place(host, '');
    return parsed(url, demandSuccess(response).headers['location']);
  }

  async advance(orderUrl: string, host: string, key: string): ReturnType<AcmeSession['advance']> {
    const response = demandSuccess(await this.#post(orderUrl, null));
    const order = parsed(ORDER, response.data);
    if (order.status !== 'pending') this.#answered.delete(orderUrl);
    switch (order.status) {
      case 'pending':
        return { retryAfterMs: retryAfterOf(await this.#authorize(orderUrl, order.authorizations[0] ?? '')) };
      case 'ready': {
        const csr = (await requestFor(host, key)).toString('base64url');
        const finalized = await this.#post(order.finalize, { csr });
        // The previous leader's request may have arrived meanwhile.
        if (typeOf(finalized.data) !== 'orderNotReady') demandSuccess(finalized);
        return { retryAfterMs: retryAfterOf(finalized) };
      }
      case 'processing':
        return { retryAfterMs: retryAfterOf(response) };
      case 'valid':
        return this.#download(order.certificate, host, key);
      default:
        // A failed challenge has the more exact reason.
        if (order.authorizations[0] !== undefined) await this.#challengeOf(order.authorizations[0]);
        throw rejected(`the order is invalid: ${detailOf(order.error) || 'the authority gave no reason'}`);
    }
  }

  /** @throws AcmeError if the validation has failed */
  async #challengeOf(authorizationUrl: string): Promise<{ response: Response; pending: string | undefined }> {
    const response = demandSuccess(await this.#post(authorizationUrl, null));
    const { status, challenges } = parsed(AUTHORIZATION, response.data);
    const challenge = challenges.find(({ type }) => type === 'http-01');
    if (status === 'valid') return { response, pending: undefined };
    if (status !== 'pending')
      throw rejected(`the validation failed: ${detailOf(challenge?.error) || 'it has expired'}`);
    if (challenge === undefined) throw rejected('the authority offers no HTTP-01 challenge');
    return { response, pending: challenge.status === 'pending' ? challenge.url : undefined };
  }

  async #authorize(orderUrl: string, authorizationUrl: string): Promise<Response> {
    const { response, pending } = await this.#challengeOf(authorizationUrl);
    if (pending === undefined || this.#answered.has(orderUrl)) return response;
    const answered = await this.#post(pending, {});
    // The previous leader may have answered it.
    if (typeOf(answered.data) !== 'malformed') demandSuccess(answered);
    this.#answered.add(orderUrl);
    return answered;
  }

  async #download(certificateUrl: string, host: string, key: string): Promise<Chain> {
    const text = parsed(z.string(), demandSuccess(await this.#post(certificateUrl, null)).data);
    try {
      const { key: _key, ...chain } = readBundle(text, key, 'any');
      if (!chain.names.includes(host)) throw new Error(`it is not for ${host}`);
      return { ...chain, names: [host] };
    } catch (error) {
      throw rejected(`the authority sent an unusable certificate: ${explain(error)}`);
    }
  }

  async askAdvice(renewalId: string): ReturnType<AcmeSession['askAdvice']> {
    const { renewalInfo } = await this.#transport.directory();
    if (renewalInfo === undefined) return { retryAfterMs: undefined };
    const response = await this.#transport.get(`${renewalInfo.replace(/\/$/, '')}/${renewalId}`);
    const { start, end } = parsed(ADVICE, response.data).suggestedWindow;
    return {
      window: start < end ? { startMs: start, endMs: end } : undefined,
      retryAfterMs: retryAfterOf(response),
    };
  }

  /** @param payload null reads the resource */
  #post(target: string, payload: object | null): Promise<Response> {
    return this.#transport.post(target, payload, this.#login.url);
  }
}
