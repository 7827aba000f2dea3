/**
 * Logs the conditions that keep a replica out of its cluster until an operator acts. A condition is not
 * logged again while it stays the same. These are the conditions:
 * - Another replica has a higher epoch.
 * - Another replica has other founders, the members with which the cluster began.
 * - The histories have diverged: two replicas have applied different entries.
 * - This replica was removed.
 *
 * The Raft driver calls it for each message that it passes to the core, and each change of the status.
 */
import { minorityRepair } from '../../api/resources/problems/replica-problems.ts';
import { majorityOf, votersOf } from '../../core/raft/membership.ts';
import type { Raft } from '../../core/raft/raft.ts';
import type { RaftMessage, RaftStatus } from '../../core/raft/types.ts';
import type { Logger } from '../../ports/system.ts';

export class RaftWarnings {
  readonly #raft: Raft;
  readonly #logger: Logger;
  #epoch: number;
  #hasLoggedFounders = false;
  #hasLoggedRemoval = false;
  #loggedDiverged = '';

  constructor(raft: Raft, logger: Logger) {
    this.#raft = raft;
    this.#logger = logger;
    this.#epoch = raft.status().epoch;
  }

  /** Call this after the core has processed or refused the message. */
  received(message: RaftMessage): void {
    if (message.epoch > this.#epoch) this.#higherEpoch(message);
    // A new replica without a vote lists other members until it is added.
    if (!this.#hasLoggedFounders && message.voter && !this.#raft.hasSameFounders(message))
      this.#otherFounders(message);
  }

  #higherEpoch({ from, epoch }: RaftMessage): void {
    this.#epoch = epoch;
    const { id, epoch: own } = this.#raft.status();
    if (own >= epoch) return;
    this.#logger.error(
      { from, epoch, own },
      `${from} is in a higher epoch, from a recovery without this replica: if ${from} has a leader, ${minorityRepair(id)}`,
    );
  }

  #otherFounders({ from }: RaftMessage): void {
    this.#hasLoggedFounders = true;
    this.#logger.error(
      { from },
      'ignoring a replica that started with another list of members: correct the list, or delete the data directory of a new replica that was bootstrapped',
    );
  }

  changed(status: RaftStatus): void {
    this.#diverged(status);
    this.#removed(status);
  }

  #diverged({ id, diverged, membership }: RaftStatus): void {
    const others = diverged.join(', ');
    if (others === this.#loggedDiverged) return;
    this.#loggedDiverged = others;
    if (others === '') return;
    const voters = votersOf(membership);
    const isMinority = voters.filter((voter) => diverged.includes(voter)).length >= majorityOf(voters.length);
    this.#logger.error(
      { diverged },
      isMinority
        ? `the history of this replica differs from that of the majority (${others}): if they have a leader, ${minorityRepair(id)}`
        : `ignoring ${others}, whose history differs from that of this replica: baton status names the repair`,
    );
  }

  #removed({ isRemoved }: RaftStatus): void {
    if (!isRemoved || this.#hasLoggedRemoval) return;
    this.#hasLoggedRemoval = true;
    this.#logger.error(
      {},
      'this replica was removed from the cluster: stop it and delete its data directory; a new replica needs a new id',
    );
  }
}
