/**
 * Builds the two function documents (sets of keys as users write them) by which the API compares revisions,
 * for a diff and for the changes of a deployment. spec-changes.ts then finds the keys that differ.
 */
import type { FunctionSpec } from '../../../core/model/function.ts';
import { ADAPTIVE_KEYS, filledKeysOf, filledValue, isSet } from '../../../core/model/functions/set-keys.ts';
import { toFunctionDocument } from './spec.ts';

type Version = Parameters<typeof toFunctionDocument>[0];

/**
 * Returns the documents of both revisions. For the keys in `ADAPTIVE_KEYS`, it makes a difference whether the
 * user has set them, even to the default value. So if both revisions have the same value, but only one sets
 * it, the key is omitted from the other's document, and shows as a change.
 */
export function comparedDocuments(before: Version, after: Version): readonly [object, object] {
  return [documentBeside(before, after.spec), documentBeside(after, before.spec)];
}

/** Returns the document of `own` as it is compared with the revision `other`. */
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
