/**
 * Checks the number and the sizes of the secrets in one request. The API's handlers call it, and so does the
 * command line, because a replica does not read an oversized message.
 */
import type { SecretValue } from '../../core/model/functions/secret.ts';
import { BatonError } from '../../lib/errors.ts';
import { limits } from '../../lib/limits.ts';

const DATA_HINT = 'deploy the data encrypted with the function, and set its key as the secret';

function tooLarge(path: string, amount: string, hint: string): BatonError {
  return new BatonError('too-large', `${path}: ${amount}, which is the limit`, { fields: { path }, hint });
}

/** @throws BatonError `too-large` */
export function demandSecretSizes(secrets: readonly Pick<SecretValue, 'key' | 'value'>[]): void {
  if (secrets.length > limits.secrets)
    throw tooLarge('secrets', `more than ${limits.secrets}`, 'combine several values in one secret');
  const large = secrets.find(({ value }) => value.length > limits.secretBytes);
  if (large !== undefined) throw tooLarge(large.key, `over ${limits.secretBytes / 1_024} KiB`, DATA_HINT);
  if (secrets.reduce((sum, { value }) => sum + value.length, 0) > limits.secretsBytes)
    throw tooLarge('secrets', `more than ${limits.secretsBytes / 1_024} KiB in total`, DATA_HINT);
}
