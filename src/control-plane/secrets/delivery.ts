/**
 * The leader's service that delivers secrets to sandboxes. publisher.ts passes it each command for a worker.
 * It decrypts the function's secrets, and seals them into a create command, so that only that worker can read
 * them. The command's `secretsStamp` identifies which list of values the sandbox gets.
 */
import type { Applied } from '../../core/metadata/metadata-state.ts';
import type { CommandEnvelope, CreateSandbox } from '../../core/model/messages/command.ts';
import { stampOf, type DataKey, type Secret, type SecretValue } from '../../core/model/functions/secret.ts';
import { BatonError, explain } from '../../lib/errors.ts';
import type { FunctionName, WorkerId } from '../../lib/ids.ts';
import type { SecretCipher } from '../../ports/secret-crypto.ts';
import { encodeSecretValues } from '../../wire/secret-codec.ts';
import type { ControlPlanePorts } from '../config.ts';
import type { Leadership } from '../leader/leadership.ts';
import type { LeaderService } from '../leader/service.ts';

/** @throws BatonError `unsupported` */
export function cipherOf({ cipher }: Pick<ControlPlanePorts, 'cipher'>): SecretCipher {
  if (cipher === undefined) throw new BatonError('unsupported', 'this replica has no key file for secrets');
  return cipher;
}

/**
 * Returns the text that binds a ciphertext to its function and key. The cluster and the function's uid are
 * left out, because a restore changes them.
 */
export function contextOf(name: FunctionName, { key, asFile }: Pick<Secret, 'key' | 'asFile'>): string {
  return `${asFile ? 'file' : 'variable'} ${key} of ${name}`;
}

/**
 * Decrypts a secret.
 * @throws BatonError `not-found` that names the missing key; `damaged`
 */
export function valueOf(
  cipher: SecretCipher,
  dataKeys: readonly DataKey[],
  name: FunctionName,
  secret: Secret,
): SecretValue {
  const { key, asFile, ciphertext } = secret;
  const dataKey = dataKeys.find(({ id }) => id === secret.dataKey);
  if (dataKey === undefined) throw new BatonError('damaged', `secret ${key} of ${name} has no data key`);
  return { key, asFile, value: cipher.decrypt(dataKey, contextOf(name, secret), ciphertext) };
}

export class SecretDelivery implements LeaderService {
  readonly #term: Leadership;
  /** The lists of secrets that are not stored yet, but are being tested by starting a sandbox with them. */
  readonly #tried = new Set<readonly Secret[]>();

  constructor(term: Leadership) {
    this.#term = term;
  }

  /**
   * Records a change of secrets as an event. Unless the change is only staged for the next deployment, it
   * also has the leader replace the sandboxes that have earlier values.
   */
  applied({ secretsChange }: Applied, token: string | undefined): void {
    if (secretsChange === undefined) return;
    const { name, keys, isLive } = secretsChange;
    const { raft, leader, ports } = this.#term;
    const record = raft.state.get(name);
    if (isLive && record !== undefined) leader.secretsChanged(record.uid, ports.clock.now());
    const message = isLive ? keys.join(', ') : `staged: ${keys.join(', ')}`;
    this.#term.event('secrets-changed', name, message, name, token);
  }

  /** Makes these secrets available to new sandboxes while `trials` runs, although they are not stored. */
  whileTried<Result>(secrets: readonly Secret[], trials: () => Promise<Result>): Promise<Result> {
    this.#tried.add(secrets);
    return trials().finally(() => this.#tried.delete(secrets));
  }

  seal(envelope: CommandEnvelope, worker: WorkerId): CommandEnvelope {
    const { command } = envelope;
    if (command.kind !== 'create' || command.spec.secretsStamp === undefined) return envelope;
    return { ...envelope, command: this.#sealed(command, this.#term.leader.sealingKeyOf(worker)) };
  }

  /**
   * Adds the sealed secrets to a command. If they cannot be decrypted, the command carries the reason, and
   * the worker fails the start with it.
   */
  #sealed(create: CreateSandbox, sealingKey: string | undefined): CreateSandbox {
    const { sandbox, name, spec } = create;
    const table = this.#term.raft.state.tables.secrets;
    const { live, staged = live } = table.of(name);
    // A command that is sent again after a change of secrets gets the present values. Its `secretsStamp` is
    // then outdated, so the leader replaces the sandbox all the same.
    const secrets =
      [live, staged, ...this.#tried].find((list) => stampOf(list) === spec.secretsStamp) ?? live;
    try {
      if (sealingKey === undefined) throw new BatonError('unsupported', 'the worker has no sealing key');
      const cipher = cipherOf(this.#term.ports);
      const values = secrets.map((secret) => valueOf(cipher, table.dataKeys, name, secret));
      return { sealedSecrets: cipher.seal(sealingKey, sandbox, encodeSecretValues(values)), ...create };
    } catch (error) {
      return { secretsError: explain(error), ...create };
    }
  }
}
