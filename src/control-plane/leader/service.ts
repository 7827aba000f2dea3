/**
 * The interface of a service, which is a piece of work that only the leader does. leader-services.ts lists
 * the services, and replica.ts and leadership.ts call their hooks.
 */
import type { Applied } from '../../core/metadata/metadata-state.ts';

/**
 * A service is created for one term and never reused. Its methods run in a turn of the replica's work loop
 * (except `stop` when the replica itself stops), and a turn must stay short. So a pass over a table uses
 * `Leadership.forEach`, which spreads it over several turns.
 */
export interface LeaderService {
  /** Called when the first entry of the term is applied. */
  start?(): void;
  /**
   * Called when the term is over. It must cancel timers and subscriptions, and release the callers that wait.
   */
  stop?(): void;
  /** Called for each applied command. `token` names the API token that proposed it on this replica. */
  applied?(applied: Applied, token: string | undefined): void;
  /** Called when the members of the Raft group may have changed. */
  membersChanged?(): void;
  /** Called after each turn of the replica's loop. */
  endOfTurn?(): void;
}
