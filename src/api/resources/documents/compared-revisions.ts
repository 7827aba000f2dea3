/**
 * Builds the two function documents by which the API compares revisions, for a diff and for the changes of a
 * deployment. spec-changes.ts then finds the keys that differ.
 */
import type { FunctionSpec } from '../../../core/model/function.ts';
import { ADAPTIVE_KEYS, filledKeysOf, filledValue, isSet } from '../../../core/model/functions/set-keys.ts';
import { toFunctionDocument } from './spec.ts';

type Version = Parameters<typeof toFunctionDocument>[0];

/**
 * Returns the documents of both revisions. Setting one of `ADAPTIVE_KEYS` has an effect even at the same
 * value. If only one revision sets such a key, it is omitted from the other's document, so that it shows as a
 * change.
 */
export function comparedDocuments(before: Version, after: Version): readonly [object, object] {
  return [documentBeside(before, after.spec), documentBeside(after, before.spec)];
}

function documentBeside(own: Version, other: FunctionSpec): object {
  const document: Record<string, unknown> = { ...toFunctionDocument(own) };
  for (const key of ADAPTIVE_KEYS) {
    const isSame = filledValue(document, key) === filledValue(filledKeysOf(other), key);
    if (!isSame || isSet(own.spec, key) || !isSet(other, key)) continue;
    const [outer = '', inner] = key.split('.');
    document[outer] = inner && { ...(document[outer] as object), [inner]: undefined };
  }
  return document;
}
