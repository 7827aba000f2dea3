/**
 * One connection that the simulated workers of one process share. Each subject is subscribed to once, and
 * messages that are published at about the same time are sent together. The connection is closed by its
 * creator.
 */
import type { Bus, BusMessage, BusSubscription } from '../../ports/bus.ts';
import type { Clock } from '../../ports/system.ts';

/**
 * Deliveries in one turn: thousands of workers answer a new leader, and the first answers should not wait for
 * the last.
 */
const DELIVERIES_PER_TURN = 24;

/** A turn that took less was for messages without consequences, such as the beacon of a known leader. */
const SHORT_MS = 0.5;
const LONGEST_REST_MS = 10;
/** Messages that may wait: there are up to ten beacons a second. */
const MOST_WAITING = 3;

/** Messages that are not urgent wait this long for others, since each packet has a cost. */
const TOGETHER_MS = 3;

type Handler = (message: BusMessage) => void;

interface Shared {
  readonly handlers: Set<Handler>;
  readonly wire: BusSubscription;
}

/** @param isUrgent by subject: the message is sent and delivered at once */
export function sharedBus(
  bus: Bus,
  clock: Pick<Clock, 'soon' | 'after' | 'now'>,
  isUrgent: (subject: string) => boolean = () => false,
): Bus {
  const shared = new Map<string, Shared>();
  const deliver = inTurns(clock);

  const open = (subject: string): Shared => {
    const handlers = new Set<Handler>();
    const wire = bus.subscribe(subject, (message) => {
      if (isUrgent(message.subject)) for (const handle of handlers) handle(message);
      else deliver(message, handlers);
    });
    const entry = { handlers, wire };
    shared.set(subject, entry);
    return entry;
  };

  let unsent: Parameters<Bus['publish']>[] = [];
  let sending: 'no' | 'later' | 'now' = 'no';
  const send = (): void => {
    sending = 'no';
    const messages = unsent;
    unsent = [];
    for (const message of messages) bus.publish(...message);
  };

  return {
    publish(...message) {
      unsent.push(message);
      if (sending !== 'now' && isUrgent(message[0])) {
        sending = 'now';
        clock.soon(send);
      } else if (sending === 'no') {
        sending = 'later';
        clock.after(TOGETHER_MS, send);
      }
    },
    request: (...request) => bus.request(...request),
    flush: () => bus.flush(),
    status: () => bus.status(),
    onStatus: (handler) => bus.onStatus(handler),
    onPeerDisconnect: (handler) => bus.onPeerDisconnect(handler),
    close: () => Promise.resolve(),
    subscribe(subject, handler) {
      // A function of its own, so that a role may subscribe twice with one handler.
      const own = (message: BusMessage): void => handler(message);
      const entry = shared.get(subject) ?? open(subject);
      entry.handlers.add(own);
      return {
        unsubscribe() {
          entry.handlers.delete(own);
          if (entry.handlers.size > 0 || shared.get(subject) !== entry) return;
          shared.delete(subject);
          entry.wire.unsubscribe();
        },
      };
    },
  };
}

/**
 * Delivers every message to all its handlers, in order of arrival and a few per turn. After a long turn it
 * pauses for as long, so that thousands of workers that answer a new leader leave the machine some time for
 * others. It does not pause while more messages wait.
 */
function inTurns(
  clock: Pick<Clock, 'soon' | 'after' | 'now'>,
): (message: BusMessage, handlers: ReadonlySet<Handler>) => void {
  const waiting: { readonly message: BusMessage; readonly listeners: Iterator<Handler> }[] = [];
  let beganMs = 0;
  const turn = (): void => {
    beganMs = clock.now();
    let head = 0;
    for (let delivered = 0; delivered < DELIVERIES_PER_TURN;) {
      const next = waiting[head];
      if (next === undefined) break;
      const listener = next.listeners.next();
      if (listener.done === true) head++;
      else {
        delivered++;
        listener.value(next.message);
      }
    }
    waiting.splice(0, head);
    // After the work that follows at once, and the work that follows a durable write.
    if (waiting.length > 0) clock.soon(() => clock.soon(rest));
  };
  const rest = (): void => {
    const tookMs = clock.now() - beganMs;
    if (tookMs < SHORT_MS || waiting.length > MOST_WAITING) turn();
    else clock.after(Math.min(tookMs, LONGEST_REST_MS), turn);
  };
  return (message, handlers) => {
    if (waiting.push({ message, listeners: handlers.values() }) === 1) clock.soon(turn);
  };
}
