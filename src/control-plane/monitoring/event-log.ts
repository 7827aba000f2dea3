/**
 * A bounded log in memory of the leader's decisions and their reasons, for `baton events`. Each replica keeps
 * the events of the terms in which it led, and the earlier ones that it has copied as a leader
 * (earlier-events.ts). A term has one leader, so (term, seq) orders all events.
 */
import { limits } from '../../lib/limits.ts';
import { RecentMap } from '../../core/access/recent-map.ts';
import type { EventKind } from '../../core/leader/event-kinds.ts';
import { isCrash, type HandledExit } from '../../core/model/messages/exit.ts';
import { reaches, ROOT } from '../../core/model/cluster/token.ts';
import type { EventCursor, EventPage, EventQuery, EventView } from '../../api/server/backend.ts';
import type { Clock, Logger } from '../../ports/system.ts';

/** An event as it is added, before it has its number and time. */
export interface Happening {
  readonly kind: EventKind;
  readonly subject: string;
  /** The name of the function. It is empty if the event concerns none, or one that was deleted. */
  readonly function: string;
  readonly message: string;
  /** The name of the API token that asked for the change. */
  readonly token?: string | undefined;
  readonly exit?: HandledExit | undefined;
}

const NOTHING: EventCursor = { term: 0, seq: 0 };

export class EventLog {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #counts = new Map<string, number>();
  readonly #crashes = new RecentMap<string, number>(limits.idleSeries);
  #events: EventView[] = [];
  /** The events that were copied from another replica, which has numbered them. */
  readonly #adopted = new WeakSet<EventView>();
  #seq = 0;
  /** The latest event that was dropped. */
  #forgotten: EventCursor = NOTHING;

  constructor(clock: Clock, logger: Logger) {
    this.#clock = clock;
    this.#logger = logger;
  }

  add(term: number, { kind, subject, function: name, message: what, token = '', exit }: Happening): void {
    const isNamed = token !== '' && token !== ROOT.name;
    const message = isNamed ? `${what}, by token ${token}` : what;
    const text = message.length > limits.eventChars ? `${message.slice(0, limits.eventChars)}…` : message;
    const wallMs = this.#clock.wall();
    this.#events.push({
      seq: ++this.#seq,
      wallMs,
      term,
      kind,
      subject,
      function: name,
      message: text,
      token,
      exit,
    });
    this.#counts.set(kind, (this.#counts.get(kind) ?? 0) + 1);
    if (exit !== undefined && isCrash(exit)) this.#crashes.set(name, (this.#crashes.get(name) ?? 0) + 1);
    if (this.#events.length >= 2 * limits.events) this.#trim();
    // The events are lost when the process ends. So a change by a named token, or of a token, is also logged,
    // to record who made it.
    if (isNamed || kind.startsWith('token-')) this.#logger.info({ term, kind, subject, token }, message);
    else this.#logger.debug({ term, kind, subject }, message);
  }

  /** Adds the events of another replica that this one lacks. */
  adopt(events: readonly EventView[]): void {
    const keyOf = ({ term, seq }: EventCursor): string => `${term}.${seq}`;
    const present = new Set(this.#events.map(keyOf));
    const added = events.filter((event) => !present.has(keyOf(event)));
    for (const event of added) this.#adopted.add(event);
    this.#events = [...this.#events, ...added].sort((a, b) => a.term - b.term || a.seq - b.seq);
    if (this.#events.length >= 2 * limits.events) this.#trim();
  }

  #trim(): void {
    const forgotten = this.#events.splice(0, this.#events.length - limits.events).at(-1);
    if (forgotten !== undefined) this.#forgotten = { term: forgotten.term, seq: forgotten.seq };
  }

  /** The numbers of this replica's own events of all terms, by kind. */
  get counts(): ReadonlyMap<string, number> {
    return this.#counts;
  }

  /**
   * The numbers of crashes among those events, by the name of their function, for a limited number of
   * functions. A function may have been deleted since.
   */
  get crashes(): readonly (readonly [name: string, count: number])[] {
    return this.#crashes.entries();
  }

  list({ after, kinds, function: name, limit, prefix = '' }: EventQuery): EventPage {
    const rows = this.#events.filter(
      (event) =>
        isAfter(event, after) &&
        // A cursor without a term counts this replica's own events, so it cannot place those that another has
        // numbered.
        !(after.term === 0 && after.seq > 0 && this.#adopted.has(event)) &&
        reaches({ prefix }, event.function) &&
        (kinds.length === 0 || kinds.includes(event.kind)) &&
        (name === '' || event.function === name),
    );
    const { term, seq } = this.#events.at(-1) ?? NOTHING;
    const rowCount = Math.min(limit ?? limits.events, limits.events);
    return {
      rows: rowCount === 0 ? [] : rows.slice(-rowCount),
      // The cursor may be ahead of a new leader that has no events yet.
      cursor: isAfter({ term, seq }, after) ? { term, seq } : after,
      missed: isAfter(this.#forgotten, after),
    };
  }
}

/** Whether the event is later than the cursor. A cursor without a term is a `seq` of this replica. */
function isAfter(event: EventCursor, after: EventCursor): boolean {
  if (after.term === 0) return event.seq > after.seq;
  return event.term > after.term || (event.term === after.term && event.seq > after.seq);
}
