/**
 * The digest of an endpoint table. The leader (endpoint-writer.ts) sends its own in each beacon, and a data
 * plane (endpoint-replica.ts) pulls a snapshot if that of its copy differs. It is a sum of the entries'
 * hashes, so it can be updated with each change, and the same entries give the same digest in any order.
 *
 * A hash consists of four numbers, called lanes, which are summed separately. The table's entries are the
 * endpoints, and for each revision with a concurrency limit its owner, the data plane that dispatches its
 * requests.
 */
import { addLanes, hashText, subtractLanes, type Lanes } from '../../lib/lanes.ts';
import type { RevisionId } from '../../lib/ids.ts';
import type { TableDigest } from '../model/messages/broadcast.ts';
import type { Endpoint, RevisionOwner } from '../model/sandbox.ts';

function endpointLanes(endpoint: Endpoint): Lanes {
  const { sandbox, revision, worker, address, owner } = endpoint;
  const owned =
    owner === undefined ? '' : `${owner.dataPlane} ${owner.incarnation.ms} ${owner.incarnation.nonce}`;
  return hashText(`${sandbox} ${revision} ${worker} ${address} ${owned}`);
}

function ownerLanes(revision: RevisionId, owner: RevisionOwner): Lanes {
  return hashText(
    `${revision} ${owner.dataPlane} ${owner.incarnation.ms} ${owner.incarnation.nonce} ${owner.peer}`,
  );
}

export class RunningDigest {
  #lanes: Lanes = [0, 0, 0, 0];

  addEndpoint(endpoint: Endpoint): void {
    this.#lanes = addLanes(this.#lanes, endpointLanes(endpoint));
  }

  removeEndpoint(endpoint: Endpoint): void {
    this.#lanes = subtractLanes(this.#lanes, endpointLanes(endpoint));
  }

  addOwner(revision: RevisionId, owner: RevisionOwner): void {
    this.#lanes = addLanes(this.#lanes, ownerLanes(revision, owner));
  }

  removeOwner(revision: RevisionId, owner: RevisionOwner): void {
    this.#lanes = subtractLanes(this.#lanes, ownerLanes(revision, owner));
  }

  value(): TableDigest {
    return { high: this.#lanes[0], low: this.#lanes[1] };
  }
}
