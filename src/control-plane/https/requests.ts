/**
 * Carries out one step of a certificate's order at the ACME authority, for orders.ts. A step registers the
 * account, places an order, completes it, or asks when to renew. Its result or its failure is committed to
 * the replicated state, from which core/https/steps.ts plans the next step.
 */
import { charged } from '../../core/https/budgets.ts';
import {
  afterAdviceFailure,
  afterFailure,
  pollIntervalMs,
  type AcmeFailure,
} from '../../core/https/failures.ts';
import { adviceOf } from '../../core/https/renewal.ts';
import type { Action } from '../../core/https/steps.ts';
import type { ReadonlyTables } from '../../core/metadata/tables.ts';
import type { AcmeAccount, Chain, Encrypted, HostOrder, HttpsEdit } from '../../core/model/cluster/https.ts';
import { BatonError, explain } from '../../lib/errors.ts';
import { sleep } from '../../lib/waiting.ts';
import { AcmeError, isAcmeError, type Acme, type AcmeSession } from '../../ports/acme.ts';
import type { Leadership } from '../leader/leadership.ts';
import { refusal } from '../raft/refusals.ts';
import { PrivateKeys } from './keys.ts';

const FIRST_POLL_MS = 250;
const LAST_POLL_MS = 3_000;
/** An order that is not complete after this long fails as slow, so that other orders get their turn. */
const ORDER_MS = 30_000;

/**
 * Proposes an edit in this term.
 * @throws BatonError
 */
export type Commit = (edit: HttpsEdit) => Promise<void>;

export function committerOf(term: Leadership): Commit {
  let count = 0;
  return async (edit) => {
    term.demandLeading();
    const requestId = { base: term.raft.state.appliedIndex, nonce: `https.${term.fence.term}.${++count}` };
    const outcome = await term.raft.propose({ kind: 'edit-https', requestId, edit }, '');
    if (outcome.kind !== 'done') throw refusal(outcome, 'the certificate');
  };
}

/** The requests for one state of the account. They end when the account or the term changes. */
export class AuthorityRequests {
  readonly account: AcmeAccount;
  readonly #term: Leadership;
  readonly #acme: Acme;
  readonly #commitInTerm: Commit;
  readonly #signal: AbortSignal;
  readonly #keys: PrivateKeys;
  #opened: AcmeSession | undefined;

  constructor(term: Leadership, acme: Acme, account: AcmeAccount, commit: Commit, signal: AbortSignal) {
    this.account = account;
    this.#term = term;
    this.#acme = acme;
    this.#commitInTerm = commit;
    this.#signal = signal;
    this.#keys = new PrivateKeys(term.raft.state, term.ports);
  }

  get #table(): ReadonlyTables['https'] {
    return this.#term.raft.state.tables.https;
  }

  get #wallMs(): number {
    return Math.floor(this.#term.ports.clock.wall());
  }

  /** The session with the authority. Every request begins here, so a deposed leader sends none. */
  get #session(): AcmeSession {
    this.#demandCurrent();
    return (this.#opened ??= this.#acme.open(this.#keys.loginOf(this.account)));
  }

  #demandCurrent(): void {
    this.#term.demandLeading();
    if (this.#table.account !== this.account)
      throw new BatonError('canceled', 'the ACME account has changed');
  }

  #commit(edit: HttpsEdit): Promise<void> {
    this.#demandCurrent();
    return this.#commitInTerm(edit);
  }

  #orderOf(host: string): HostOrder {
    return this.#table.orders.get(host) ?? { host };
  }

  /**
   * Performs a step, and stores its result or its failure.
   * @throws BatonError if not even the failure can be stored
   */
  async perform(host: string, action: Exclude<Action, { kind: 'check' }>): Promise<void> {
    try {
      if (action.kind === 'ask-advice') await this.#askAdvice(host, action.renewalId);
      else if (this.account.url === '') await this.#register();
      else if (action.kind === 'place') await this.#place(host, action);
      else await this.#complete(host);
    } catch (error) {
      this.#demandCurrent();
      const failure: AcmeFailure = isAcmeError(error)
        ? error.failure
        : { kind: 'outage', reason: explain(error) };
      await this.#noteFailure(host, action, failure);
    }
  }

  async #noteFailure(host: string, { kind }: Action, failure: AcmeFailure): Promise<void> {
    const domain = this.#acme.registeredDomain(host);
    const failed = { account: this.account, pause: this.#table.pause, order: this.#orderOf(host), domain };
    // The next session reads the directory again, and has no old nonces.
    if (failure.kind === 'outage') this.#opened = undefined;
    if (kind === 'ask-advice') return this.#commit(afterAdviceFailure(failed, failure, this.#wallMs));
    // A refused registration concerns all hosts, so it counts as an outage.
    const isOwnKind = this.account.url !== '' || ['rate-limit', 'deactivated'].includes(failure.kind);
    const scoped = isOwnKind ? failure.kind : 'outage';
    await this.#commit(afterFailure(failed, { ...failure, kind: scoped }, this.#wallMs));
    this.#term.event('certificate-failed', host, failure.reason);
  }

  async #register(): Promise<void> {
    const { url, terms } = await this.#session.register();
    // Placed orders are dropped, because the new account may get the URL of the lost one.
    const orders = [...this.#table.orders.values()].flatMap((one) =>
      one.placed ? [{ ...one, placed: undefined }] : [],
    );
    await this.#commit({ account: { ...this.account, url, terms }, orders });
  }

  /**
   * Places an order. baton counts its own use of the authority's rate limits in `budgets`. They are charged
   * before the request, because an order counts at the authority even if its response is lost.
   */
  async #place(host: string, { charges, replaces }: Extract<Action, { kind: 'place' }>): Promise<void> {
    const budgets = charged(this.#table.budgets, charges, this.#wallMs);
    await this.#commit({ budgets, orders: [{ ...this.#orderOf(host), isCharged: true }] });
    const key = this.#keys.encrypt('certificate key', this.#acme.newKey());
    const placed = { url: await this.#session.place(host, replaces), account: this.account.url, key };
    await this.#commit({ orders: [{ ...this.#orderOf(host), placed }] });
  }

  async #complete(host: string): Promise<void> {
    const { clock } = this.#term.ports;
    const { placed } = this.#orderOf(host);
    if (placed === undefined) return;
    const key = this.#keys.decrypt('certificate key', placed.key);
    const endMs = clock.now() + ORDER_MS;
    for (let pollMs = FIRST_POLL_MS; ; pollMs = Math.min(LAST_POLL_MS, 1.5 * pollMs)) {
      const result = await this.#session.advance(placed.url, host, key);
      if ('chain' in result) return this.#store(host, result, placed.key);
      const retryAfterMs = pollIntervalMs(result.retryAfterMs);
      const waitMs = Math.max(pollMs, retryAfterMs);
      if (clock.now() + waitMs > endMs)
        throw new AcmeError({
          kind: 'slow',
          reason: 'the authority has not completed the order yet',
          retryAfterMs,
        });
      await sleep(clock, waitMs, this.#signal);
      // A back-off began meanwhile. The order continues after it.
      if ((this.#table.pause?.untilMs ?? 0) > this.#wallMs) return;
    }
  }

  async #store(host: string, chain: Chain, key: Encrypted): Promise<void> {
    const { directory } = this.account;
    const certificate = { ...chain, key, isUploaded: false, storedMs: this.#wallMs, directory, prefix: '' };
    const before = this.#table.orderedFor(host);
    const removed = before === undefined ? [] : [before.fingerprint];
    await this.#commit({ certificates: [certificate], removed, closed: [host], ...this.#endOfPause() });
    const until = new Date(chain.notAfterMs).toISOString();
    this.#term.event(
      'certificate-issued',
      host,
      `${before ? 'renewed' : 'issued'} by ${chain.issuer}, valid until ${until}`,
    );
  }

  /** Asks the authority when the host's certificate should be renewed, and stores that advice. */
  async #askAdvice(host: string, renewalId: string): Promise<void> {
    const { window, retryAfterMs } = await this.#session.askAdvice(renewalId);
    const advice = adviceOf(window, retryAfterMs, this.#wallMs);
    await this.#commit({ orders: [{ ...this.#orderOf(host), advice }], ...this.#endOfPause() });
  }

  /**
   * Returns the edit that ends the pause, the backoff of all orders after failures, once a request has
   * succeeded. That resets the count of failures, but does not shorten a wait that began meanwhile.
   */
  #endOfPause(): HttpsEdit {
    return (this.#table.pause?.untilMs ?? Infinity) <= this.#wallMs ? { pause: null } : {};
  }
}
