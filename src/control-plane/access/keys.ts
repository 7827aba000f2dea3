/**
 * The part of the API's backend for the credentials of a function's callers. It creates and revokes keys, and
 * then waits for the data planes, which check them. Those that are late are returned as `laggards`. It also
 * signs vouchers: headers with which the holder of an API token calls internal functions, which are hidden
 * from other callers.
 */
import type { KeyBackend } from '../../api/server/backend.ts';
import type { CreateKey, MetadataOutcome, RevokeKey } from '../../core/model/metadata.ts';
import type { ApiToken } from '../../core/model/cluster/token.ts';
import { BatonError } from '../../lib/errors.ts';
import { functionUid } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';
import type { ControlPlanePorts } from '../config.ts';
import { refusal } from '../raft/refusals.ts';
import type { Replica } from '../replica.ts';

export class Keys implements KeyBackend {
  readonly #replica: Replica;
  readonly #ports: Pick<ControlPlanePorts, 'clock' | 'vouchers'>;

  constructor(replica: Replica, ports: Pick<ControlPlanePorts, 'clock' | 'vouchers'>) {
    this.#replica = replica;
    this.#ports = ports;
  }

  async create(asked: Omit<CreateKey, 'kind' | 'createdMs'>, by: ApiToken): ReturnType<KeyBackend['create']> {
    const laggards = await this.#change(
      { kind: 'create-key', createdMs: this.#ports.clock.wall(), ...asked },
      by,
    );
    return {
      laggards: [...laggards, ...this.#silent()],
      access: this.#replica.driver().state.get(asked.function)?.settings?.access ?? 'public',
    };
  }

  async revoke(asked: Omit<RevokeKey, 'kind'>, by: ApiToken): ReturnType<KeyBackend['revoke']> {
    const laggards = await this.#change({ kind: 'revoke-key', ...asked }, by);
    return { laggards, silent: this.#silent() };
  }

  /** Returns the data planes that do not report, and so may still serve without the change. */
  #silent(): string[] {
    const { specIndex } = this.#replica.driver().state;
    return this.#replica.leading().leader.silentDataPlanes({ uid: functionUid(0), specIndex });
  }

  vouch({ name, prefix }: ApiToken): string {
    const { vouchers, clock } = this.#ports;
    if (vouchers === undefined) throw new BatonError('unsupported', 'this replica cannot sign vouchers');
    return vouchers.sign('token', name, prefix, clock.wall());
  }

  /** Commits the change, and returns the live data planes that have not applied it in time. */
  async #change(command: CreateKey | RevokeKey, by: ApiToken): Promise<readonly string[]> {
    const leadership = this.#replica.leading();
    const outcome = await this.#replica.commit(command, by);
    if (outcome.kind !== 'done') throw keyRefusal(outcome, command);
    // `waitForRoutes` also waits for the rollout of the given function. No function has uid 0, so this waits
    // only until the data planes have applied the log up to this change.
    const laggards = await leadership.waitForRoutes(functionUid(0), this.#replica.driver().state.specIndex);
    // If the leader has changed, the client retries with the same request id, and the next leader waits for
    // the data planes.
    leadership.demandLeading();
    return laggards;
  }
}

/** Restores a key from a backup. One that already exists is left as it is. */
export async function restoreKey(replica: Replica, entry: CreateKey, by: ApiToken): Promise<void> {
  const outcome = await replica.commit(entry, by);
  const { state } = replica.driver();
  const uid = state.get(entry.function)?.uid;
  const there = uid === undefined ? undefined : state.tables.keys.get(uid, entry.name);
  if (outcome.kind !== 'done' && there?.hash !== entry.hash) throw keyRefusal(outcome, entry);
}

function keyRefusal(outcome: MetadataOutcome, { function: fn, name }: CreateKey | RevokeKey): BatonError {
  if (outcome.kind === 'no-key')
    return new BatonError('not-found', `${fn} has no key ${name}`, {
      fields: { path: 'name' },
      hint: `run baton key list ${fn} to list its keys`,
    });
  if (outcome.kind === 'key-exists')
    return new BatonError(
      'already-exists',
      `${fn} already has a key named ${name}, or one with the same secret`,
      {
        fields: { path: 'name' },
        hint: `choose another name, or first run baton key revoke ${fn} ${name}`,
      },
    );
  if (outcome.kind === 'too-many-keys')
    return new BatonError('no-capacity', `the cluster has ${limits.keys} keys, which is the limit`, {
      hint: 'revoke unused keys',
    });
  return refusal(outcome, fn);
}
