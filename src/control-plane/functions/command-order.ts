/** Gives commands their places in the order that core/metadata/order-table.ts enforces, and explains its refusals. */
import { commitText } from '../../api/resources/audit.ts';
import type { PutRequest } from '../../api/server/backend.ts';
import type { MetadataState } from '../../core/metadata/metadata-state.ts';
import type { ChoiceKind, LatestChoice, Order } from '../../core/model/order.ts';
import type { ApiToken } from '../../core/model/token.ts';
import { BatonError, isBatonError } from '../../lib/errors.ts';
import type { FunctionName } from '../../lib/ids.ts';
import type { Clock } from '../../ports/system.ts';
import { notLeader } from '../leader/leadership.ts';
import type { Replica } from '../replica.ts';

/** The part of a request that decides its place. */
interface Placed extends Pick<PutRequest, 'begunAt' | 'author'> {
  /** The index of an earlier step of the same change, if it has one. */
  readonly startedAt?: number | undefined;
}

export class CommandOrder {
  readonly #replica: Pick<Replica, 'driver' | 'term' | 'commit'>;
  readonly #clock: Clock;
  #begun = 0;

  constructor(replica: Pick<Replica, 'driver' | 'term' | 'commit'>, clock: Clock) {
    this.#replica = replica;
    this.#clock = clock;
  }

  /** @returns the command's `begunAt` */
  async begin(by: ApiToken): Promise<number | undefined> {
    const { term } = this.#replica.term().fence;
    const driver = this.#replica.driver();
    const requestId = { base: driver.state.appliedIndex, nonce: `begin.${term}.${++this.#begun}` };
    try {
      await this.#replica.commit({ kind: 'begin-command', requestId }, by);
    } catch (error) {
      // A second entry does no harm, so the caller may ask the next leader.
      throw isBatonError(error, 'outcome-unknown') ? notLeader() : error;
    }
    return driver.state.indexOf(requestId);
  }

  /** Call it when the request arrives: one without `begunAt` begins then, after all commands that have an entry. */
  of(kind: ChoiceKind, { begunAt, startedAt, author }: Placed, by: ApiToken): Order {
    const arrival = this.#replica.driver().state.appliedIndex + 1;
    return {
      choice: {
        // An index in the future, as from a log that was replaced since, would overtake the commands to come.
        begunAt: Math.min(begunAt ?? startedAt ?? arrival, arrival),
        kind,
        token: by.name,
        commit: commitText(author ?? {}),
        wallMs: Math.floor(this.#clock.wall()),
      },
      isRefusable: begunAt !== undefined,
    };
  }
}

/** The error for a command that a later one has overtaken. */
export function overtakenError(state: MetadataState, name: FunctionName, hasReleased = false): BatonError {
  const latest = state.tables.order.of(name);
  const winner = latest === undefined ? 'another command' : choiceText(latest);
  const effect = hasReleased
    ? 'its release command was started, but this deployment was not registered'
    : `this command did not change ${name}`;
  return new BatonError('conflict', `${name}: overtaken by ${winner}, which began later`, {
    fields: { overtakenBy: latest?.choice.kind ?? '', generation: latest?.generation ?? 0 },
    hint: `${effect}; run it again only if it should replace that change`,
  });
}

/** Such as `the rollback to revision 3 (generation 7, token ci, 2026-03-01 09:30:12 UTC)`. */
function choiceText({ choice, revision, generation }: LatestChoice): string {
  const change: Record<ChoiceKind, string> = {
    deployment: `the deployment of revision ${revision}`,
    rollback: `the rollback to revision ${revision}`,
    traffic: 'a change of its traffic',
    deletion: 'its deletion',
    restore: 'its restore from a backup',
  };
  const details = [
    generation > 0 && `generation ${generation}`,
    choice.commit !== '' && `commit ${choice.commit}`,
    `token ${choice.token}`,
    `${new Date(choice.wallMs).toISOString().slice(0, 19).replace('T', ' ')} UTC`,
  ];
  return `${change[choice.kind]} (${details.filter(Boolean).join(', ')})`;
}
