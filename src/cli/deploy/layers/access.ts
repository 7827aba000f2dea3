/** Closed unless declared open: a function that another platform's file protects is internal when it is new. An existing one keeps its access. */
import { withKeys, type Draft } from './draft.ts';
import type { Stored } from './stored.ts';

export interface Closed {
  readonly because: string;
  /** Of a new function. */
  readonly access: 'internal' | 'key';
}

export interface Access {
  /** After this deployment. The cluster keeps a stored one that the document omits. */
  readonly mode: string;
  /** Why it should not be public. Undefined: there is no reason, or this deployment declares its access. */
  readonly closedBecause: string | undefined;
}

/** @param isNew for a preview: production has no such function */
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

/** @param again the command that deploys this function again */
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
