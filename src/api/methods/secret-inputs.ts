/**
 * Validates the secrets in a request, for the calls that set secrets (secrets.ts) and for deployments that
 * bring some (put-request.ts). No error contains a value.
 */
import { isUtf8 } from 'node:buffer';
import {
  findSecret,
  nextSecrets,
  secretKeyProblem,
  type Secret,
  type SecretValue,
} from '../../core/model/functions/secret.ts';
import type * as api from '../../wire/gen/baton/api/v1/api.ts';
import { invalidField } from '../resources/invalid.ts';
import { keysOfReplicas } from '../resources/replica-keys.ts';
import { reachedName } from '../resources/credentials/rights.ts';
import { demandSecretSizes } from '../resources/secret-sizes.ts';
import type { PutRequest } from '../server/backend.ts';
import type { CallContext } from './call.ts';

/** Adds the secrets that come with a deployment. */
export async function withDeployedSecrets(
  deployment: PutRequest,
  secrets: api.DeployedSecrets | undefined,
  context: CallContext,
): Promise<PutRequest> {
  if (secrets === undefined) return deployment;
  const { backend, by } = context;
  const inputs = checkedInputs([
    ...secrets.values,
    ...(secrets.copy ? await copiesOf(secrets.copy, context) : []),
  ]);
  const before = nextSecrets((await backend.read()).tables.secrets.of(deployment.name));
  const values = inputs.map((input) => valueOf(input, findSecret(before, input.key)));
  // Secrets are stored encrypted, so the cluster's key for that must exist first.
  await backend.secrets.keys.ensure(deployment.requestId, () => keysOfReplicas(context), by);
  return { ...deployment, secrets: values };
}

/**
 * Returns the values of another function's secrets, for a copy. The token must be allowed to access that
 * function. The copy gives it no new right, because it could read those secrets by deploying the function.
 */
export function copiesOf(
  { from, keys }: api.SecretsCopy,
  { backend, by }: CallContext,
): Promise<SecretValue[]> {
  for (const key of keys) demandKey(key);
  return backend.secrets.valuesOf(reachedName(by, from, 'copy.from'), [...new Set(keys)]);
}

/**
 * Validates the name of a secret. The error does not quote it, because a mistyped command may have put the
 * value there.
 */
export function demandKey(key: string): void {
  const problem = secretKeyProblem(key);
  if (problem !== undefined) throw invalidField('key', 'not a valid name for a secret', problem);
}

/** Validates the names and sizes of the inputs, and returns them sorted by key. */
export function checkedInputs(secrets: readonly api.SecretInput[]): api.SecretInput[] {
  if (secrets.length === 0) throw invalidField('secrets', 'empty', 'send at least one secret');
  for (const { key } of secrets) demandKey(key);
  demandSecretSizes(secrets);
  const sorted = secrets.toSorted((a, b) => (a.key < b.key ? -1 : 1));
  const twice = sorted.find(({ key }, i) => key === sorted[i - 1]?.key);
  if (twice !== undefined) throw invalidField(twice.key, 'given twice', 'remove one of them');
  return sorted;
}

/**
 * Returns the value to store. A secret with `asFile` reaches the function as a file, whose path is in the
 * variable. A secret that was a file stays one unless the input sets `asFile`, because the function expects a
 * path.
 */
export function valueOf(input: api.SecretInput, earlier: Secret | undefined): SecretValue {
  const { key, value, asFile = earlier?.asFile ?? false } = input;
  if (!asFile && (value.includes(0) || !isUtf8(value)))
    throw invalidField(
      key,
      'a variable holds only UTF-8 text without NUL',
      'pass --as-file, or asFile in the API',
    );
  return { key, asFile, value };
}
