/**
 * A trigger calls a function on a schedule, or for each message of a NATS stream. These types are the entries
 * of the function key `triggers` in their canonical form, in which a key at its default is absent
 * (docs/reference/requests.md#triggers). A tick is one due time of a schedule. A trigger's position is how
 * far it has got.
 */
interface TriggerBase {
  /** The path of the calls, with a query if there is one. The default is `/`. */
  readonly path?: string;
  /**
   * The number of the first revision that handles its calls. Without it, all do. The cluster sets it, as it
   * does `position`.
   */
  readonly since?: number;
  /** The name of its position in a stream, if that differs from its identity (`identityOf`). */
  readonly position?: string;
}

/** The header that carries `since` in the stored request of a trigger's call. Functions do not receive it. */
export const SINCE_HEADER = 'x-baton-since';

/**
 * The header with the due time of a schedule's call. Only the leader can set it: baton removes its own
 * headers from callers' requests and from the messages of streams.
 */
export const TICK_HEADER = 'x-baton-tick';

export interface SchedulePolicy {
  /** By default, a tick is skipped while the call of the previous one has not ended. */
  readonly overlap?: 'allow';
  /** The ticks that run after an outage. By default, the latest does. */
  readonly missed?: 'all' | 'none';
}

export type Schedule = TriggerBase &
  SchedulePolicy &
  ({ readonly cron: string; readonly timeZone?: string } | { readonly every: string });

export interface StreamTrigger extends TriggerBase {
  /** The name of a source in the replicas' configuration. */
  readonly source: string;
  readonly stream: string;
  /** A filter on the messages' subjects. By default, all messages count. */
  readonly subject?: string;
  /** By default, the trigger begins with the first message of the stream. */
  readonly start?: 'new';
}

export type Trigger = Schedule | StreamTrigger;

export const isSchedule = (trigger: Trigger): trigger is Schedule => !('source' in trigger);

/** Returns a text that identifies the trigger. A function has at most one trigger with this text. */
export function identityOf(trigger: Trigger): string {
  if (!isSchedule(trigger)) return JSON.stringify([trigger.source, trigger.stream, trigger.subject]);
  const when = 'cron' in trigger ? [trigger.cron, trigger.timeZone] : [trigger.every];
  return JSON.stringify([...when, trigger.path]);
}

/**
 * Returns the name under which the trigger's position is stored. The trigger continues where it was as long
 * as this name stays the same.
 */
export const positionOf = (trigger: Trigger): string => trigger.position ?? identityOf(trigger);

/** Describes a trigger, for example as `cron 0 3 * * * Europe/Berlin → /nightly`. */
export function triggerText(trigger: Trigger): string {
  const words = isSchedule(trigger)
    ? 'cron' in trigger
      ? ['cron', trigger.cron, trigger.timeZone ?? 'UTC']
      : ['every', trigger.every]
    : [`source ${trigger.source}, stream ${trigger.stream}`, trigger.subject && `(${trigger.subject})`];
  return [...words, trigger.path && `→ ${trigger.path}`].filter(Boolean).join(' ');
}
