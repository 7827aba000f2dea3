/**
 * Finds the warnings about a change of secrets that is valid, but may not do what was meant. The API's calls
 * for secrets put them into their reply. No warning contains a value.
 */
import { isInUse, type FunctionRecord } from '../../core/model/function.ts';
import { isCommonWord } from '../../core/model/functions/secret-words.ts';
import { findSecret, type Secret, type SecretValue } from '../../core/model/functions/secret.ts';
import { limits } from '../../lib/limits.ts';
import type { SecretsRequest } from '../server/backend.ts';

/** The patterns of wrong values that shells and tools leave by mistake, each with its warning. */
const MISTAKES: readonly (readonly [pattern: RegExp, warning: string])[] = [
  [/^(?:null|undefined|None|\*{3,})$/, 'looks like the output of a tool that found no value'],
  [/^\$(?:\{.*\}|\(.*\)|[A-Z_][A-Z0-9_]*)$/, 'looks like a variable that was not expanded'],
  [/^(["']).*\1$/, 'is in quotes, which are part of the value'],
  [/^\s+\S.*\s*$|^\S.*\s+$/, 'begins or ends with a space or a line break, which is part of the value'],
];
/** Longer values are not checked for mistakes, because they are in effect the contents of files. */
const MAX_CHECKED_BYTES = 1_024;
/** Matches a short word or number, which may also occur in ordinary text. */
const ORDINARY = /^(?:\w{1,7}|[a-z]{1,12})$/;

/**
 * Returns the warnings for the secrets that a request sets and removes.
 * @param before the secrets in effect, and those staged for the next deployment. The first with a given name
 * is the one that the change replaces
 * @param record is undefined if the function is not deployed
 */
export function secretWarnings(
  { set, remove }: Pick<SecretsRequest, 'set' | 'remove'>,
  before: readonly Secret[],
  record: FunctionRecord | undefined,
): string[] {
  return [
    ...set.flatMap((secret) =>
      [
        replacementWarning(secret, before),
        valueWarning(secret),
        clearWarning(secret.key, record) ?? copyWarning(secret, record),
      ].flatMap((warning) => (warning === undefined ? [] : `${secret.key} ${warning}`)),
    ),
    ...remove
      .filter((key) => revisionsWith(key, record).some((one) => record !== undefined && isInUse(record, one)))
      .map((key) => `${key} is also a variable, whose value applies without the secret`),
  ];
}

/**
 * Warns if a new secret's name differs from another only in case, or a secret changes its form or becomes
 * empty.
 */
function replacementWarning(
  { key, asFile, value }: SecretValue,
  before: readonly Secret[],
): string | undefined {
  const earlier = findSecret(before, key);
  if (earlier === undefined) {
    const similar = before.find((other) => other.key.toLowerCase() === key.toLowerCase());
    return similar && `is a new secret, and ${similar.key} keeps its value: names are case-sensitive`;
  }
  if (earlier.asFile !== asFile)
    return asFile
      ? 'was a variable, and now holds the path of a file'
      : 'held the path of a file, and now holds the value itself';
  return value.length === 0 && earlier.bytes > 0 ? 'had a value, and is now empty' : undefined;
}

/** Warns of a value that looks like a mistake, or that logs cannot mask well. */
function valueWarning({ key, asFile, value }: SecretValue): string | undefined {
  if (value.length > MAX_CHECKED_BYTES) return undefined;
  const text = Buffer.from(value).toString();
  if (!asFile && text.startsWith(`${key}=`)) return `begins with "${key}=", which is part of the value`;
  const mistake = MISTAKES.find(([pattern]) => pattern.test(asFile ? text.trim() : text));
  if (mistake !== undefined) return mistake[1];
  const word = text.trim();
  if (word === '') return undefined;
  if (word.length < limits.maskedBytes || isCommonWord(word))
    return 'is too short or too common to be masked in logs';
  return ORDINARY.test(word)
    ? 'is a short word or number, which logs show as *** wherever it occurs; if it is no secret, use a variable (--env)'
    : undefined;
}

/** Warns if a revision also has the key as a variable, which is stored unencrypted. */
function clearWarning(key: string, record: FunctionRecord | undefined): string | undefined {
  const revisions = revisionsWith(key, record);
  if (record === undefined || revisions.length === 0) return undefined;
  const numbers = `revision${revisions.length > 1 ? 's' : ''} ${revisions.map(({ number }) => number).join(', ')}`;
  const caution = 'earlier revisions and backups keep it, so do not use that value for the secret';
  const fix = revisions.some((one) => isInUse(record, one))
    ? `deploy with --env ${key}- and without it in the project file; ${caution}`
    : caution;
  return `is also a variable of ${numbers}, which is stored in clear: ${fix}`;
}

/**
 * Warns if the value also occurs in a variable, for example a password inside DATABASE_URL. Short values and
 * ordinary words are not checked.
 */
function copyWarning({ value }: SecretValue, record: FunctionRecord | undefined): string | undefined {
  const text = Buffer.from(value).toString().trim();
  if (record === undefined || text.length < limits.maskedBytes || ORDINARY.test(text)) return undefined;
  const copy = record.revisions
    .flatMap(({ spec }) => spec.sandbox.env)
    .findLast((variable) => variable.value.includes(text));
  return (
    copy &&
    `also occurs in the variable ${copy.name}, which is stored in clear: deploy with --env ${copy.name}-; earlier revisions and backups keep it, so choose a new value`
  );
}

const revisionsWith = (key: string, record: FunctionRecord | undefined): FunctionRecord['revisions'] =>
  record?.revisions.filter(({ spec }) => spec.sandbox.env.some(({ name }) => name === key)) ?? [];
