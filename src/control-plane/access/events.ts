/**
 * A service of the leader (leader-services.ts) that adds an event for each applied change of a quota, an API
 * token, or a key with which callers reach a function. `baton events` shows them.
 */
import type { Applied } from '../../core/metadata/metadata-state.ts';
import { limitsText } from '../../core/model/cluster/quota.ts';
import type { Leadership } from '../leader/leadership.ts';
import type { LeaderService } from '../leader/service.ts';

export class AccessEvents implements LeaderService {
  readonly #term: Leadership;

  constructor(term: Leadership) {
    this.#term = term;
  }

  /**
   * Is called for each applied command. `token` is the name of the API token that has made the change, if
   * any.
   */
  applied({ keyChange, tokenChange, quotaChange }: Applied, token: string | undefined): void {
    if (quotaChange !== undefined) {
      const { prefix, quota } = quotaChange;
      this.#term.event(
        quota ? 'quota-set' : 'quota-deleted',
        prefix,
        limitsText(quota?.limits ?? {}),
        '',
        token,
      );
    }
    if (keyChange !== undefined) {
      const { key, isRevoked } = keyChange;
      const name = this.#term.raft.state.byUid(key.uid)?.name ?? '';
      this.#term.event(isRevoked ? 'key-revoked' : 'key-created', name, `key ${key.name}`, name, token);
    }
    if (tokenChange !== undefined) {
      const { name, role, prefix } = tokenChange.token;
      const message = prefix === '' ? `role ${role}` : `role ${role}, prefix ${prefix}`;
      this.#term.event(tokenChange.kind, name, message, '', token);
    }
  }
}
