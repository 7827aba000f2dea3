/** One trigger of one function under one leader: the part that schedules and streams share. */
import type { EventKind } from '../../core/leader/event-kinds.ts';
import type { CallId } from '../../core/model/call.ts';
import { triggerText, type Trigger } from '../../core/model/trigger.ts';
import { explain, isBatonError } from '../../lib/errors.ts';
import type { FunctionName, FunctionUid } from '../../lib/ids.ts';
import type { TriggerHost } from './host.ts';

/** A problem that returns within this time is not reported as an event again. */
const QUIET_MS = 60_000;

export interface Owner {
  readonly uid: FunctionUid;
  readonly name: FunctionName;
  /** A hash of the function's name and the name of the trigger's position. */
  readonly key: string;
}

export abstract class RunningTrigger<Kind extends Trigger = Trigger> {
  /** A deployment may change the keys that are not part of its identity. */
  trigger: Kind;
  readonly owner: Owner;
  /** In the function's key `triggers`. */
  index = 0;
  /** Empty: it works. */
  problem = '';
  /** Why it makes no calls, although it works. */
  heldBecause: string | undefined;
  /** Its position is stored, or the first attempt has failed. */
  hasStarted = false;
  isStopped = false;
  protected readonly host: TriggerHost;
  readonly #reportedMs = new Map<EventKind, number>();

  constructor(host: TriggerHost, owner: Owner, trigger: Kind) {
    this.host = host;
    this.owner = owner;
    this.trigger = trigger;
  }

  /** Of its record in the call store. */
  abstract get cursorKey(): string;

  /** The last call that it enqueued; empty: none is known. */
  abstract get lastCall(): CallId;

  /** The line of `baton status`. Empty: it has none. */
  get shownProblem(): string {
    return this.heldBecause ?? this.problem;
  }

  stop(): void {
    this.isStopped = true;
  }

  /** Deletes its position, after the trigger was removed. */
  abstract forget(): Promise<void>;

  /** @param outlook follows the error and its hint */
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
