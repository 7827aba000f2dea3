/**
 * The part of the API's backend that creates, finds and revokes named API tokens. The replicated state has
 * only the hash of each token's secret, by which the API's service looks it up.
 */
import { demandNoLaterExpiry, demandUnexpired } from '../../api/resources/credentials/rights.ts';
import type { NewToken, TokenBackend } from '../../api/server/backend.ts';
import type { RequestId } from '../../core/model/metadata.ts';
import type { ApiToken } from '../../core/model/cluster/token.ts';
import { BatonError } from '../../lib/errors.ts';
import type { Digest } from '../../lib/ids.ts';
import type { Clock } from '../../ports/system.ts';
import { refusal } from '../raft/refusals.ts';
import type { Replica } from '../replica.ts';

export class Tokens implements TokenBackend {
  readonly #replica: Replica;
  readonly #clock: Clock;

  constructor(replica: Replica, clock: Clock) {
    this.#replica = replica;
    this.#clock = clock;
  }

  hasAny(): boolean {
    return this.#replica.driver().state.tokens.size > 0;
  }

  /** Finds a token in this replica's own state, which may be behind. It throws if the token has expired. */
  findHere(hash: Digest): ApiToken | undefined {
    const token = this.#replica.driver().state.tokens.byHash(hash);
    if (token !== undefined) demandUnexpired(token, this.#clock.wall());
    return token;
  }

  /** Finds a token after Raft has confirmed that this replica's state is current. */
  async find(hash: Digest): Promise<ApiToken | undefined> {
    await this.#replica.driver().readIndex();
    return this.findHere(hash);
  }

  /**
   * Creates the token, and returns the time of its expiry, if it has one. `by` is the token of the request.
   */
  async create(
    { expiresInMs, ...asked }: NewToken,
    requestId: RequestId,
    by: ApiToken,
  ): Promise<number | undefined> {
    const createdMs = this.#clock.wall();
    const token: ApiToken = {
      ...asked,
      createdMs,
      ...(expiresInMs !== undefined && { expiresMs: createdMs + expiresInMs }),
    };
    demandNoLaterExpiry(by, `token ${token.name}`, token.expiresMs);
    const outcome = await this.#replica.commit({ kind: 'create-token', requestId, token }, by);
    if (outcome.kind !== 'done') throw refusal(outcome, token.name);
    // After a retry, the stored token is that of the first attempt, so its expiry is returned.
    return (this.#replica.driver().state.tokens.byHash(token.hash) ?? token).expiresMs;
  }

  async revoke(name: string, requestId: RequestId, by: ApiToken): Promise<void> {
    const outcome = await this.#replica.commit({ kind: 'revoke-token', requestId, name }, by);
    if (outcome.kind === 'not-found')
      throw new BatonError('not-found', `no token ${name}`, {
        hint: 'run baton token list to list the tokens',
      });
    if (outcome.kind !== 'done') throw refusal(outcome, name);
  }
}
