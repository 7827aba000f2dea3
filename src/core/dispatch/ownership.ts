/**
 * Decides which data plane dispatches a revision's requests. Without a concurrency limit, each dispatches its
 * own. With one, the leader names an owner, which alone counts the requests in flight, and the others forward
 * theirs to it. dispatcher.ts calls this for each change of the owner.
 */
import type { DataPlaneId } from '../../lib/ids.ts';
import { orderIncarnation, type Incarnation } from '../model/fence.ts';
import type { RevisionOwner, SandboxOwner } from '../model/sandbox.ts';

/**
 * - `local`: this data plane dispatches.
 * - `unowned`: the revision has a concurrency limit and no known owner, so requests are queued here.
 * - `remote`: another data plane dispatches.
 */
export type Ownership =
  | { readonly kind: 'local' }
  | { readonly kind: 'unowned' }
  | { readonly kind: 'remote'; readonly owner: RevisionOwner };

export const LOCAL: Ownership = { kind: 'local' };
export const UNOWNED: Ownership = { kind: 'unowned' };

/** The identity of this data plane, with its incarnation (the present run of its process). */
export interface Self {
  readonly dataPlane: DataPlaneId;
  readonly incarnation: Incarnation;
}

export function isSelf({ dataPlane, incarnation }: Self, owner: SandboxOwner | undefined): boolean {
  return owner?.dataPlane === dataPlane && orderIncarnation(owner.incarnation, incarnation) === 'same';
}

/**
 * Returns the ownership of a revision with a concurrency limit, given the owner that the leader has
 * published.
 */
export function ownershipUnder(self: Self, owner: RevisionOwner | undefined): Ownership {
  if (isSelf(self, owner)) return LOCAL;
  // An earlier incarnation of this data plane may have left requests in flight, so nothing is dispatched
  // until the leader names a new owner.
  if (owner === undefined || owner.dataPlane === self.dataPlane) return UNOWNED;
  return { kind: 'remote', owner };
}
