/**
 * Decides a function's key `access`, and creates the notices about it. This is the last step of merge.ts,
 * which builds the function's document (the keys that are sent to the cluster) in a `Draft`.
 *
 * Another platform's file, such as a SAM template, may restrict the callers of a function. If that function
 * is new, it is closed, which means that its access is not public, unless a flag or baton.yaml declares its
 * access. An existing function keeps its access, and gets a warning if that is public. The name of a deleted
 * function keeps its access too, unless that was public.
 */
import { isSettingName, staysIfOmitted } from '../../../api/client/client.ts';
import type { Deleted } from '../../commands/functions/current.ts';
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
  /** The settings that the deployment omits, and keeps from a deleted function of its name. */
  readonly ofDeleted: readonly string[];
  /**
   * The reason why the function should not be public. It is undefined if there is none, or if this deployment
   * declares the access.
   */
  readonly closedBecause: string | undefined;
}

/** The cluster's state of a function's name. */
interface Before {
  /** Whether the function is new; for a preview, whether production has no such function. */
  readonly isNew: boolean;
  readonly stored: Stored | undefined;
  readonly deleted: Deleted | undefined;
}

/**
 * Closes a new function if there is a reason, and adds the resulting access to the draft. The settings of a
 * deleted function stay out of the document, because the cluster adds them.
 */
export function withAccess(
  draft: Draft,
  closed: Closed | undefined,
  { isNew, stored, deleted }: Before,
): Draft & { readonly access: Access } {
  const source = draft.sources.get('access');
  const isDeclared = source === 'flag' || source === 'file';
  const earlier = isNew ? deleted : undefined;
  const isFirst = isNew && earlier === undefined;
  const next = isFirst && !isDeclared ? withKeys(draft, 'detected', { access: closed?.access }) : draft;
  const { document } = next;
  const mode = (document['access'] ?? earlier?.access ?? stored?.settings['access'] ?? 'public') as string;
  const ofDeleted = (earlier?.keys ?? [])
    .filter(isSettingName)
    .filter(
      (key) => document[key] === undefined && staysIfOmitted(key, { settings: document, percent: 100 }),
    );
  return { ...next, access: { mode, ofDeleted, closedBecause: isDeclared ? undefined : closed?.because } };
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

/**
 * Returns the notices about the settings that a new function keeps from a deleted one.
 * @param mayOpen false for a function of a Lambda project, whose own notices show which ones to open
 */
export function deletedNotices(keys: readonly string[], mayOpen: boolean): readonly string[] {
  const opening = '; to open the function, add --access public, or write access: public in its file';
  return keys.map(
    (key) =>
      `${key} was omitted, and stays in force, as before the deletion${key === 'access' && mayOpen ? opening : ''}`,
  );
}
