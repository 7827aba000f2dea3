/** The life cycle of work that only the leader does. ../leader-services.ts lists the services. */
import type { Applied } from '../../core/metadata/metadata-state.ts';

/** A service is created for one term and never reused. All methods run in the replica's turn, so a pass over a table uses `Leadership.forEach`. */
export interface LeaderService {
  /** The first entry of the term is applied. */
  start?(): void;
  /** The term is over. Cancels the timers and subscriptions, and releases the callers that wait. */
  stop?(): void;
  /** A command was applied. `token` names the API token that proposed it on this replica. */
  applied?(applied: Applied, token: string | undefined): void;
  /** The members of the Raft group may have changed. */
  membersChanged?(): void;
  /** Called after each turn of the replica's loop. */
  endOfTurn?(): void;
}
