/**
 * A view of this data plane's endpoint table as JSON, by which data planes can be compared. peer-reception.ts
 * serves it at `/tables`, to requests with the token that data planes share.
 */
import { limits } from '../../lib/limits.ts';
import type { Tables } from './tables.ts';

export interface TableView {
  readonly epoch: number;
  readonly term: number;
  /** The number of the last of the leader's messages with changes of endpoints that was applied. */
  readonly seq: number;
  /** The position in Raft's log of the last change of a function that was applied. */
  readonly specIndex: number;
  /** The number of endpoints that the leader of this term has not confirmed. */
  readonly unconfirmed: number;
  /** The number of all endpoints. The list below may be cut short. */
  readonly total: number;
  readonly endpoints: readonly {
    readonly sandbox: string;
    readonly function: string;
    /** The revision's number, or 0 if the revision is unknown here. */
    readonly revision: number;
    readonly worker: string;
    readonly address: string;
  }[];
}

export function tableView({ endpoints, specs }: Pick<Tables, 'endpoints' | 'specs'>): TableView {
  const { fence, seq, unconfirmed, size } = endpoints;
  return {
    epoch: fence.epoch,
    term: fence.term,
    seq,
    specIndex: specs.specIndex,
    unconfirmed,
    total: size,
    endpoints: endpoints
      .endpoints()
      .slice(0, limits.tableViewRows)
      .map(({ sandbox, revision, worker, address }) => {
        const known = specs.revision(revision);
        const number = known?.revision.number ?? 0;
        return { sandbox, function: known?.name ?? '', revision: number, worker, address };
      }),
  };
}
