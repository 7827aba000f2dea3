/**
 * The address `<function>--<tag or number>` calls one revision directly, whatever its share of the traffic. A
 * tag is a name that the user has given to a revision. An address is a single label, valid in a path and in a
 * host name. Data planes resolve it, and the API builds and checks it.
 */
import { assert } from '../../../lib/assert.ts';
import { isLabel, type FunctionName, type RevisionId } from '../../../lib/ids.ts';
import type { RoutedFunction, RoutedRevision } from '../function.ts';

const SEPARATOR = '--';

export interface RevisionAddress {
  readonly name: FunctionName;
  /** A tag, or a revision's number. */
  readonly which: string;
}

/**
 * Splits an address at its last separator. A function's own name may contain the separator, so look for a
 * function of that name first.
 */
export function splitAddress(address: FunctionName): RevisionAddress | undefined {
  const at = address.lastIndexOf(SEPARATOR);
  const name = address.slice(0, at);
  const which = address.slice(at + SEPARATOR.length);
  return at > 0 && isLabel(name) && isLabel(which) ? { name: name as FunctionName, which } : undefined;
}

export const joinAddress = (name: FunctionName, which: string | number): string =>
  `${name}${SEPARATOR}${which}`;

/** Returns the revision with this tag or number, or undefined if there is none. */
export function revisionAt(
  { tags, revisions }: Pick<RoutedFunction, 'tags' | 'revisions'>,
  which: string,
): RevisionId | undefined {
  const tag = tags.find(({ name }) => name === which);
  return tag?.revision ?? revisions.find(({ number }) => `${number}` === which)?.id;
}

/**
 * Returns the revision with this id, which the function must have. The search starts at the latest, which is
 * called most.
 */
export function revisionOf({ revisions }: Pick<RoutedFunction, 'revisions'>, id: RevisionId): RoutedRevision {
  let at = revisions.length - 1;
  while (at > 0 && revisions[at]?.id !== id) at--;
  const revision = revisions[at];
  assert(revision?.id === id, 'routes and tags name revisions that are kept');
  return revision;
}

/**
 * Whether the text may be a tag. A tag must not be a number, because revisions are also addressed by number.
 * It must not contain the separator, because `splitAddress` splits at the last one.
 */
export const isTag = (text: string): boolean =>
  isLabel(text) && !/^\d+$/.test(text) && !text.includes(SEPARATOR);
