/** Corrects the refusal of a deployment whose release command, such as a migration, has run already. */
import { BatonError, isBatonError } from '../../lib/errors.ts';

/** Opens the hint of a refusal that has left everything as it was. */
export const NOTHING_CHANGED = 'nothing was changed';
const RELEASED = 'its release command has run, and is not undone';

/** Returns the error with a hint that names the release command, and does not open with `NOTHING_CHANGED`. */
export function afterRelease(error: unknown): unknown {
  // The errors of the command itself, and of an overtaken deployment, name it already.
  if (!isBatonError(error) || 'release' in error.fields || 'overtakenBy' in error.fields) return error;
  const { code, message, fields, cause, hint = '' } = error;
  const rest = hint.replace(new RegExp(`^${NOTHING_CHANGED}[:;] `), '');
  return new BatonError(code, message, {
    fields,
    cause,
    hint: rest === '' ? RELEASED : `${RELEASED}; ${rest}`,
  });
}
