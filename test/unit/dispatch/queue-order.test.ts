import { describe, expect, it } from 'vitest';
import type { Ticket } from '../../../src/core/dispatch/ticket.ts';
import { revisionId } from '../../../src/lib/ids.ts';
import { Bench, endpoint, owner, type RecordOptions } from './fixtures.ts';

const REVISION = revisionId(7);

/** A queue without a free slot. Names in capitals are asynchronous calls. Times are in seconds. */
function queueOf(options: RecordOptions = {}) {
  const bench = new Bench(100);
  const { dispatcher } = bench;
  bench.put({ concurrency: 1, ...options });
  dispatcher.setOwner(REVISION, owner('dp-1'), 0);
  dispatcher.putEndpoint(endpoint('s-1'), 0);
  const tickets: Ticket<string>[] = [];
  const arrive = (names: string, second: number) => {
    const sent = { deadlineMs: (second + 30) * 1_000, viaPeer: false, peerIsAhead: false };
    for (const name of names.split(' '))
      tickets.push(dispatcher.submit(REVISION, name, { isBackground: name < 'a', ...sent }, second * 1_000));
  };
  const leave = (names: string, second: number) => {
    for (const ticket of tickets.filter(({ payload }) => names.split(' ').includes(payload))) {
      dispatcher.abandoned(ticket, second * 1_000);
      dispatcher.cancel(ticket, second * 1_000);
    }
  };
  const running = () => tickets.find(({ state }) => state === 'dispatched');
  /** Ends the running request. @returns the one that gets its slot */
  const advance = (second: number) => {
    const ticket = running();
    if (ticket !== undefined) dispatcher.done(ticket, second * 1_000);
    return running()?.payload;
  };
  const orderAt = (second: number) => tickets.flatMap(() => advance(second) ?? []).join(' ');
  arrive('running', 0);
  return { arrive, leave, advance, orderAt };
}

/** Three callers leave, each after `patience` and half of it apart. Then d, e and f still wait. */
function abandonedQueue({
  patience = 4,
  moves = true,
  ...options
}: RecordOptions & { patience?: number; moves?: boolean } = {}) {
  const queue = queueOf(options);
  const at = (halves: number) => (halves * patience) / 2;
  queue.arrive(moves ? 'a next' : 'a', 0);
  queue.arrive('b', at(1));
  queue.leave('a', at(2));
  queue.arrive('c', at(2));
  if (moves) queue.advance(at(2));
  queue.leave('b', at(3));
  queue.arrive('d', at(3));
  queue.leave('c', at(4));
  queue.arrive('e f', at(4));
  return queue;
}

describe('a queue whose callers have kept leaving its head for as long as each of them waited', () => {
  it('serves the newest request first, and asynchronous calls last and in order', () => {
    const { arrive, orderAt } = abandonedQueue();
    arrive('X Y g', 8);
    expect(orderAt(8)).toBe('g f e d X Y');
  });

  it('serves a caller first who has waited longer than they did', () => {
    expect(abandonedQueue().orderAt(11)).toBe('d f e');
  });

  it('serves such a caller before its timeout, although they waited nearly as long', () => {
    expect(abandonedQueue({ patience: 26 }).orderAt(39 + 28.5)).toBe('d f e');
  });

  it('returns to the order of arrival when no more callers leave', () => {
    const { arrive, orderAt } = abandonedQueue();
    arrive('g h', 11);
    expect(orderAt(12)).toBe('d e f g h');
  });

  it('returns to the order of arrival once it has been empty', () => {
    const { arrive, leave, orderAt } = abandonedQueue();
    leave('d e f', 8);
    arrive('g h', 8);
    expect(orderAt(8)).toBe('g h');
  });
});

describe('a queue keeps the order of arrival', () => {
  it('if a page is closed, however many requests it had', () => {
    const { arrive, leave, advance, orderAt } = queueOf();
    arrive('a next b c d', 0);
    arrive('x y z', 3);
    leave('a', 4);
    advance(4);
    leave('b c d', 4.1);
    expect(orderAt(5)).toBe('x y z');
  });

  it('if callers keep leaving while one long request blocks it', () => {
    expect(abandonedQueue({ moves: false }).orderAt(8)).toBe('d e f');
  });

  it('if callers leave far from its head', () => {
    const { arrive, leave, advance, orderAt } = queueOf();
    arrive('a b c d e f', 0);
    for (const second of [5, 5.5, 6, 6.5]) {
      arrive(`x${second}`, second);
      leave(`x${second - 1}`, second);
      if (second === 6) advance(second);
    }
    leave('x6', 7);
    leave('x6.5', 7.5);
    expect(orderAt(7.5)).toBe('b c d e f');
  });

  it('with sessions', () => {
    expect(abandonedQueue({ balancing: 'cookie' }).orderAt(8)).toBe('d e f');
  });
});
