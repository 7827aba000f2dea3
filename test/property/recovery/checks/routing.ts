/**
 * Checks that a request reached a revision that it may reach (R7, R8), and that a function is reported as
 * unknown only if it may be (R5). When a request is sent, this notes which changes were acknowledged by then,
 * and which routes its data plane had reported to follow. The result must fit some state of the committed
 * metadata since then.
 */
import type { DataPlaneReport } from '../../../../src/core/model/messages/data-plane-report.ts';
import type { RevisionId } from '../../../../src/lib/ids.ts';
import { versionOf } from '../../../sim/sim-sandboxes.ts';
import { FUNCTIONS } from '../histories/function-names.ts';
import type { Mutations } from './client-mutations.ts';
import { nameIn, type Registry } from './committed-registry.ts';
import type { Request } from '../request.ts';

export class RoutingChecks {
  /**
   * Set while a fault may leave a new revision without a sandbox. "Requests then go to the revisions that
   * last served" (docs/functions/deploy.md), also through a data plane that has followed the new routes
   * (RT8).
   */
  mayFallBack = false;
  readonly #registry: Registry;
  readonly #mutations: Mutations;
  /**
   * By incarnation of a data plane: what it said last, and by function from which index on it follows the
   * routes.
   */
  readonly #followed = new Map<string, { said: string; readonly since: Map<string, number> }>();

  constructor(registry: Registry, mutations: Mutations) {
    this.#registry = registry;
    this.#mutations = mutations;
  }

  onReport(incarnation: string, { specIndex, unfollowed }: DataPlaneReport): void {
    const followed = this.#followed.get(incarnation) ?? { said: '', since: new Map<string, number>() };
    const said = `${specIndex} ${unfollowed.join(' ')}`;
    if (said === followed.said) return;
    followed.said = said;
    this.#followed.set(incarnation, followed);
    for (const name of FUNCTIONS) {
      const uid = this.#registry.uidAt(name, specIndex);
      if (uid === undefined || !unfollowed.includes(uid))
        followed.since.set(name, Math.max(specIndex, followed.since.get(name) ?? 0));
    }
  }

  /** @param incarnation of the data plane that the request comes to */
  onCall(request: Request, incarnation: string): void {
    const name = nameIn(request.address);
    request.promised = {
      known: this.#mutations.acknowledged(name),
      routed: this.#mutations.acknowledged(name, ({ followers }) => followers.has(incarnation)),
      followed: this.#followed.get(incarnation)?.since.get(name) ?? 0,
      mayFallBack: this.mayFallBack,
    };
  }

  /**
   * @param id of the revision that took the request
   * @param found who the sandbox takes itself for
   * @returns what is wrong with that
   */
  misled({ address, promised }: Request, id: RevisionId | undefined, found: Identity): string | undefined {
    const revision = id === undefined ? undefined : this.#registry.revision(id);
    if (id === undefined || revision === undefined) return `R7: a request for ${address} has no revision`;
    const { number, generation, spec } = revision;
    const wanted = tell({ name: nameIn(address), number, generation, version: versionOf(spec.sandbox) });
    if (tell(found) !== wanted) return `R7: a request for ${wanted}, reaches ${tell(found)}`;
    const isAllowedSince = (index: number): boolean =>
      this.#registry.leadsTo(address, id, index) ||
      (promised.mayFallBack === true && this.#registry.fallsBackOn(address, id, index));
    if (!isAllowedSince(promised.followed))
      return `R7: a request for ${address} reaches revision ${number} through a data plane that follows the routes of ${promised.followed}`;
    if (!isAllowedSince(promised.routed))
      return `R8: a request for ${address} reaches revision ${number} after the change at ${promised.routed} was answered`;
    return undefined;
  }

  mayBeUnknown({ address, promised }: Request): boolean {
    return this.#registry.mayBeUnknown(address, promised.known);
  }
}

/** What a sandbox has been told of itself. */
export interface Identity {
  readonly name: string;
  /** Of its revision. */
  readonly number: number;
  readonly generation: number;
  /** Of what it runs. */
  readonly version: string;
}

const tell = ({ name, number, generation, version }: Identity): string =>
  `${name}, revision ${number} of generation ${generation} in version ${version}`;
