/**
 * Decides a function's key `access`, and creates the notices about it. This is the last step of merge.ts,
 * which builds the function's document (the keys that are sent to the cluster) in a `Draft`.
 *
 * Another platform's file, such as a SAM template, may restrict the callers of a function. If that function
 * is new, it is closed, which means that its access is not public, unless a flag or baton.yaml declares its
 * access. An existing function keeps its access, and gets a warning if that is public.
 */
import { withKeys, type Draft } from './draft.ts';
import type { Stored } from './stored.ts';

/** The reason why a function should not be public. */
export interface Closed {
  readonly because: string;
  /** The access that the function gets if it is new. */
  readonly access: 'internal' | 'key';
}

export interface Access {
  /** The access after this deployment. If the document omits the key, the cluster keeps the stored value. */
  readonly mode: string;
  /**
   * The reason why the function should not be public. It is undefined if there is none, or if this deployment
   * declares the access.
   */
  readonly closedBecause: string | undefined;
}

/**
 * Closes a new function if there is a reason, and adds the resulting access to the draft.
 * @param isNew whether the function is new; for a preview, whether production has no such function
 */
export function withAccess(
  draft: Draft,
  closed: Closed | undefined,
  isNew: boolean,
  stored: Stored | undefined,
): Draft & { readonly access: Access } {
  const source = draft.sources.get('access');
  const isDeclared = source === 'flag' || source === 'file';
  const next = isNew && !isDeclared ? withKeys(draft, 'detected', { access: closed?.access }) : draft;
  const mode = (next.document['access'] ?? stored?.settings['access'] ?? 'public') as string;
  return { ...next, access: { mode, closedBecause: isDeclared ? undefined : closed?.because } };
}

/**
 * Returns the notices about a function that should not be public.
 * @param again the command that deploys this function again
 */
export function closedNotices(
  name: string,
  { mode, closedBecause }: Access,
  again: string,
): readonly string[] {
  if (closedBecause === undefined || mode === 'key' || mode === 'jwt') return [];
  if (mode !== 'internal')
    return [
      `warning: its access stays public, although ${closedBecause}; to close it: ${again} --access internal`,
    ];
  return [
    `its access is internal, because ${closedBecause}; call it with: baton invoke ${name}`,
    `to open it with keys: ${again} --access key; then: baton key create ${name} CALLER`,
    `to open it with JWTs: ${again} --access jwt --set jwt.issuer=URL --set jwt.audience=NAME`,
  ];
}
