/**
 * The base class of a running trigger: one trigger of one function, under one leader. schedule.ts and
 * stream.ts extend it, and triggers.ts creates them. It has the trigger's state for the status, and reports
 * its problems as events. A trigger's position, or cursor, is its progress, which is in the store of
 * asynchronous calls so that it outlasts the leader.
 */
import type { EventKind } from '../../core/leader/event-kinds.ts';
import type { CallId } from '../../core/model/call.ts';
import { triggerText, type Trigger } from '../../core/model/functions/trigger.ts';
import { explain, isBatonError } from '../../lib/errors.ts';
import type { FunctionName, FunctionUid } from '../../lib/ids.ts';
import type { TriggerHost } from './host.ts';

/** After an event, the trigger reports no other event of that kind for this long. */
const QUIET_MS = 60_000;

export interface Owner {
  readonly uid: FunctionUid;
  readonly name: FunctionName;
  /** A hash of the function's name and the name of the trigger's position. */
  readonly key: string;
}

export abstract class RunningTrigger<Kind extends Trigger = Trigger> {
  /**
   * The trigger as it is deployed. A deployment may replace it while this object keeps running, as long as
   * the trigger keeps its position.
   */
  trigger: Kind;
  readonly owner: Owner;
  /** The trigger's index in the function's key `triggers`. */
  index = 0;
  /** The present failure, or an empty text if the trigger works. */
  problem = '';
  /** The reason why the trigger makes no calls, although it works. */
  suspendedBecause: string | undefined;
  /** Whether its position is stored, or the first attempt has failed. */
  hasStarted = false;
  isStopped = false;
  protected readonly host: TriggerHost;
  readonly #reportedMs = new Map<EventKind, number>();

  constructor(host: TriggerHost, owner: Owner, trigger: Kind) {
    this.host = host;
    this.owner = owner;
    this.trigger = trigger;
  }

  /** The key of its cursor's record in the call store. */
  abstract get cursorKey(): string;

  /** The last call that it enqueued, or an empty id if none is known. */
  abstract get lastCall(): CallId;

  /** The line that `baton status` shows for it, which is empty if it has no problem. */
  get shownProblem(): string {
    return this.suspendedBecause ?? this.problem;
  }

  stop(): void {
    this.isStopped = true;
  }

  /** Deletes its position, after the trigger was removed. */
  abstract forget(): Promise<void>;

  /**
   * Records and reports a failure.
   * @param outlook a text to append after the error and its hint
   */
  protected fail(error: unknown, outlook?: string): void {
    if (this.isStopped) return;
    const hint = isBatonError(error) && error.hint !== undefined ? ` (${error.hint})` : '';
    this.problem = `${explain(error)}${hint}${outlook === undefined ? '' : `; ${outlook}`}`;
    this.hasStarted = true;
    this.report('trigger-failed', this.problem);
  }

  protected report(kind: EventKind, message: string): void {
    const { clock, term, logger } = this.host;
    const { name } = this.owner;
    if (clock.now() - (this.#reportedMs.get(kind) ?? Number.NEGATIVE_INFINITY) < QUIET_MS) return;
    this.#reportedMs.set(kind, clock.now());
    const trigger = triggerText(this.trigger);
    term.event(kind, name, `${trigger}: ${message}`, name);
    if (kind === 'trigger-failed')
      logger.warn({ function: name, trigger, error: message }, 'a trigger is failing');
  }
}
