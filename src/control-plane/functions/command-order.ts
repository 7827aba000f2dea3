/**
 * Gives each command that changes a function its place in the order of commands, `begunAt`, which is a log
 * index. The state machine refuses a command as overtaken if it would change a value, such as the traffic,
 * that a later one has chosen (core/metadata/order-table.ts). So a slow deployment cannot undo a newer one.
 * registrations.ts attaches the order to its commands, and uses the errors here to explain a refusal.
 */
import { commitText } from '../../api/resources/audit.ts';
import type { ClosePreviewRequest, PutRequest, RouteRequest } from '../../api/server/backend.ts';
import type { MetadataState } from '../../core/metadata/metadata-state.ts';
import type { Overtaker } from '../../core/metadata/order-table.ts';
import type { ChoiceKind, LatestChoice, Order, ValueName } from '../../core/model/cluster/order.ts';
import { isReadBack } from '../../core/model/functions/set-keys.ts';
import { describedSettings } from '../../core/model/functions/settings.ts';
import type { ApiToken } from '../../core/model/cluster/token.ts';
import { BatonError, isBatonError } from '../../lib/errors.ts';
import type { FunctionName } from '../../lib/ids.ts';
import type { Clock } from '../../ports/system.ts';
import { notLeader } from '../leader/leadership.ts';
import { refusal } from '../raft/refusals.ts';
import type { Replica } from '../replica.ts';

/** The part of a request that decides its place. */
interface Placed extends Pick<PutRequest, 'begunAt' | 'author'> {
  /** The index of an earlier step of the same change, if it has one. */
  readonly startedAt?: number | undefined;
  /**
   * The values that the command chooses even if it does not change them. By default it chooses only those
   * that it changes.
   */
  readonly stated?: readonly ValueName[];
}

export class CommandOrder {
  readonly #replica: Pick<Replica, 'driver' | 'term' | 'commit'>;
  readonly #clock: Clock;
  #begun = 0;
  /** The place of the last deployment without `begunAt`: the index of the entry that followed its arrival. */
  #arrivedAt = 0;

  constructor(replica: Pick<Replica, 'driver' | 'term' | 'commit'>, clock: Clock) {
    this.#replica = replica;
    this.#clock = clock;
  }

  /** Returns a command's `begunAt`, which is after the places of all commands that have begun. */
  async begin(by: ApiToken): Promise<number | undefined> {
    if (this.#arrivedAt > this.#replica.driver().state.appliedIndex) await this.advance(by);
    return this.advance(by);
  }

  /** Commits an entry that changes nothing, and returns its index. */
  async advance(by: ApiToken): Promise<number | undefined> {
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

  /**
   * Returns the order of a request. Call it when the request arrives, because a request without `begunAt` or
   * `startedAt` counts as begun at that moment, after all applied commands. Of those, only a deployment
   * can be overtaken: the others are proposed at once.
   */
  of(kind: ChoiceKind, { begunAt, startedAt, author, stated = [] }: Placed, by: ApiToken): Order {
    const arrival = this.#replica.driver().state.appliedIndex + 1;
    if (kind === 'deployment' && begunAt === undefined) this.#arrivedAt = arrival;
    return {
      choice: {
        // The place is capped, because an index in the future, as from a log that was replaced since, would
        // overtake the commands to come.
        begunAt: Math.min(begunAt ?? startedAt ?? arrival, arrival),
        kind,
        token: by.name,
        commit: commitText(author ?? {}),
        wallMs: Math.floor(this.#clock.wall()),
      },
      isRefusable: begunAt !== undefined || kind === 'deployment',
      stated,
    };
  }

  /**
   * Records the deletion of a preview (a temporary copy of functions) in the order, for all of its functions.
   */
  async closePreview(request: ClosePreviewRequest, by: ApiToken): Promise<void> {
    const { requestId, preview } = request;
    const { choice } = this.of('deletion', request, by);
    const command = { kind: 'delete-preview', requestId, preview, prefix: by.prefix, choice } as const;
    const outcome = await this.#replica.commit(command, by);
    if (outcome.kind !== 'done') throw refusal(outcome, preview);
  }
}

/**
 * Returns the values that a deployment chooses even without changing them. There are none if a client without
 * `begunAt` sets `ifGeneration`, or sends back a function's description that it has read from the
 * cluster.
 */
export function statedByDeployment(request: PutRequest): ValueName[] {
  const { begunAt, ifGeneration, written, percent, secrets, inheritedSettings = [] } = request;
  if (begunAt === undefined && (ifGeneration !== undefined || isReadBack(written.present))) return [];
  const stated: ValueName[] = describedSettings(request).filter((name) => !inheritedSettings.includes(name));
  if (secrets !== undefined) stated.unshift('secrets');
  return percent > 0 ? ['existence', 'traffic', ...stated] : ['existence', ...stated];
}

/**
 * Returns the values that a change of routes chooses even without changing them. A client may merely send
 * back the shares of traffic that it has read, and that looks like a choice. So they count only if the
 * command has `begunAt`, or is a rollback.
 */
export function statedByRoute({ routes, begunAt, isRollback }: RouteRequest): ValueName[] {
  return routes !== 'keep' && (begunAt !== undefined || isRollback) ? ['traffic'] : [];
}

/**
 * Checks that a command's choice of traffic still stands. If its revision did not start, an earlier command
 * may have replaced that choice. A client that repeats the command after a failover must then get an error.
 * A request without `begunAt` is not checked, because its repetition has another place.
 * @param generation the function's generation (its count of changes) after the command
 * @throws BatonError `conflict`
 */
export function demandStillChosen(
  state: MetadataState,
  { name, begunAt }: Pick<PutRequest, 'name' | 'begunAt'>,
  order: Order,
  generation: number,
): void {
  const latest = state.tables.order.of(name, 'traffic');
  if (begunAt === undefined || latest === undefined) return;
  if (latest.choice.begunAt >= order.choice.begunAt || latest.generation <= generation) return;
  throw new BatonError(
    'conflict',
    `${name}: its revision did not start, and ${choiceText(latest)} has replaced it`,
    {
      hint: `baton logs ${name} shows its output`,
    },
  );
}

/** Returns the error for a command that a later one has overtaken. */
export function overtakenError(
  name: FunctionName,
  overtaker: Overtaker | undefined,
  hasReleased = false,
): BatonError {
  const { row: latest, value = 'traffic' } = overtaker ?? {};
  const chose = value === 'traffic' || value === 'existence' ? '' : ` and chose its ${value}`;
  const winner = latest === undefined ? 'another command' : choiceText(latest);
  const effect = hasReleased
    ? 'its release command was started, but this deployment was not registered'
    : `this command did not change ${name}`;
  return new BatonError('conflict', `${name}: overtaken by ${winner}, which began later${chose}`, {
    fields: { overtakenBy: latest?.choice.kind ?? '', generation: latest?.generation ?? 0 },
    hint: `${effect}; run it again only if it should replace that change`,
  });
}

/** Returns a text such as `the rollback to revision 3 (generation 7, token ci, 2026-03-01 09:30:12 UTC)`. */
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
