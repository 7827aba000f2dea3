/**
 * Creates the errors about invalid input that the API's handlers and parsers throw. Each is one line that
 * names the field, with a hint for the fix.
 */
import type { z } from 'zod';
import { BatonError } from '../../lib/errors.ts';

/** The wording of types in errors, by their names in zod's schemas. */
const TYPES: Readonly<Record<string, string>> = {
  ...{ int: 'a whole number', number: 'a number', string: 'text', boolean: 'true or false' },
  ...{ array: 'a list', object: 'a map', record: 'a map' },
};

export function invalidField(path: string, message: string, hint: string): BatonError {
  return new BatonError('invalid-argument', `${path}: ${message}`, { fields: { path }, hint });
}

/**
 * Returns the error for the first problem that a schema found.
 * @param where the prefix of the field's path
 * @param whole the name of the input, for a problem that is in no field
 */
export function invalidInput(error: z.ZodError, where: string, whole: string, hint: string): BatonError {
  const issue = error.issues[0];
  const keys =
    issue?.code === 'unrecognized_keys' ? [...issue.path, issue.keys[0] ?? ''] : (issue?.path ?? []);
  const path = `${where}${keys.join('.').slice(0, 200)}`;
  return invalidField(path === '' ? whole : path, messageOf(issue), hint);
}

function messageOf(issue: z.core.$ZodIssue | undefined): string {
  if (issue?.code === 'unrecognized_keys') return 'no such key';
  // The message about an invalid key is nested.
  if (issue?.code === 'invalid_key') return issue.issues[0]?.message ?? issue.message;
  if (issue?.code === 'invalid_type')
    return issue.message.endsWith('undefined') ? 'missing' : `not ${TYPES[issue.expected] ?? issue.expected}`;
  return issue?.message ?? 'invalid';
}
