/**
 * Codecs for secrets: their commands, their rows in snapshots, and the values that are sealed for a worker.
 */
import type { RequestId, SecretCommand } from '../core/model/metadata.ts';
import type { DataKey, FunctionSecrets, Secret, SecretValue } from '../core/model/functions/secret.ts';
import { functionName } from '../lib/ids.ts';
import { SecretValues } from './gen/baton/v1/bus.ts';
import type * as wire from './gen/baton/v1/metadata.ts';
import { encode, unpack } from './wire-error.ts';

type Command = Extract<
  NonNullable<wire.MetadataCommand['command']>,
  { $case: 'putSecrets' | 'restoreSecrets' | 'putDataKeys' }
>;

const base64Of = (bytes: Uint8Array): string => Buffer.from(bytes).toString('base64');

function secretTo(secret: Omit<Secret, 'version'>): wire.Secret {
  return { version: 0, ...secret, ciphertext: Buffer.from(secret.ciphertext, 'base64') };
}

function secretFrom({ key, version, updatedMs, asFile, bytes, dataKey, ciphertext }: wire.Secret): Secret {
  return { key, version, updatedMs, asFile, bytes, dataKey, ciphertext: base64Of(ciphertext) };
}

export function dataKeyTo(key: DataKey): wire.DataKey {
  return { ...key, wrapped: Buffer.from(key.wrapped, 'base64') };
}

export function dataKeyFrom({ id, wrappedBy, wrapped }: wire.DataKey): DataKey {
  return { id, wrappedBy, wrapped: base64Of(wrapped) };
}

export function functionSecretsTo({ name, live, staged }: FunctionSecrets): wire.FunctionSecrets {
  return {
    name,
    live: live.map(secretTo),
    isStaged: staged !== undefined,
    staged: staged?.map(secretTo) ?? [],
  };
}

export function functionSecretsFrom({ name, live, isStaged, staged }: wire.FunctionSecrets): FunctionSecrets {
  return {
    name: functionName(name),
    live: live.map(secretFrom),
    staged: isStaged ? staged.map(secretFrom) : undefined,
  };
}

export function secretCommandTo(command: SecretCommand): Command {
  if (command.kind === 'put-secrets')
    return { $case: 'putSecrets', value: { ...command, set: command.set.map(secretTo) } };
  if (command.kind === 'restore-secrets')
    return { $case: 'restoreSecrets', value: { ...command, secrets: command.secrets.map(secretTo) } };
  return { $case: 'putDataKeys', value: { ...command, keys: command.keys.map(dataKeyTo) } };
}

export function secretCommandFrom({ $case, value }: Command, requestId: RequestId): SecretCommand {
  if ($case === 'putDataKeys')
    return { kind: 'put-data-keys', requestId, keys: value.keys.map(dataKeyFrom), retired: value.retired };
  const common = { requestId, name: functionName(value.name), stage: value.stage };
  if ($case === 'restoreSecrets')
    return { kind: 'restore-secrets', ...common, secrets: value.secrets.map(secretFrom) };
  const set = value.set.map(secretFrom).map(({ version: _assigned, ...secret }) => secret);
  return { kind: 'put-secrets', ...common, set, remove: value.remove, digest: value.digest };
}

export const encodeSecretValues = (values: readonly SecretValue[]): Uint8Array =>
  encode(SecretValues, { values });

export function decodeSecretValues(bytes: Uint8Array): SecretValue[] {
  return unpack('secrets', SecretValues, bytes, ({ values }) =>
    values.map(({ key, asFile, value }) => ({ key, asFile, value })),
  );
}
