/** AT1 to AT4, for any order of the events that a dispatcher, its exchanges and a caller can produce. */
import * as fc from 'fast-check';
import { assert, expect, it } from 'vitest';
import { Attempts, type AttemptEffect, type AttemptEvent } from '../../../src/core/dispatch/attempts.ts';
import type { Failure, MethodKind, Sent } from '../../../src/core/dispatch/retry-table.ts';
import { limits } from '../../../src/lib/limits.ts';

const UNSENT: readonly Failure[] = ['refused', 'recalled', 'unsent', 'not-owner'];
const SENT: readonly Failure[] = ['lost', 'exited', 'peer-lost', 'timeout', 'protocol'];
const VERDICTS = ['suspect', 'unreachable', 'sound'] as const;

/**
 * A ticket as the world sees it. A canceled one still produces events, as after a postponed effect or at an
 * outlier.
 */
interface Place {
  at: 'queue' | 'slot' | 'wire' | 'closing' | 'nowhere';
  isCanceled: boolean;
}

class World {
  readonly places: Place[] = [{ at: 'queue', isCanceled: false }];
  readonly seen = new Set<string>();
  answers = 0;
  hasLeft = false;
  /**
   * Sends that a sandbox may have received. Each may run until its sandbox exits, whatever became of its
   * connection.
   */
  #runs = 0;
  #exits = 0;
  readonly #method: MethodKind;
  #hasWithdrawn = false;
  readonly #attempts: Attempts;
  readonly #sent: Sent;
  readonly #maxRuns: number;

  constructor(method: MethodKind, sent: Sent, budget: number) {
    this.#attempts = new Attempts(method, { withdraw: () => (this.#hasWithdrawn = budget-- > 0) });
    this.#sent = sent;
    this.#method = method;
    this.#maxRuns = method !== 'other' && sent === 'headers' ? 1 + limits.crashRetries : 1;
  }

  /** The first one of each ticket leads to its end. */
  possible(): AttemptEvent[][] {
    const sent = this.#sent;
    const eventsOf = ({ at }: Place, id: number): AttemptEvent[] => {
      const verdicts = VERDICTS.map((verdict) => ({ kind: 'verdict', id, verdict, sent }) as const);
      const granted = { kind: 'granted', id } as const;
      if (at === 'queue') return [granted, granted, granted, { kind: 'rejected', id, reason: 'no-capacity' }];
      if (at === 'closing') return [{ kind: 'closed', id }, ...verdicts];
      if (at !== 'wire') return [];
      return [
        ...[false, true].map((isError) => ({ kind: 'responded', id, isError }) as const),
        ...[verdicts, verdicts, verdicts].flat(),
        ...UNSENT.map(
          (failure) => ({ kind: 'failed', id, failure, sent: 'nothing', isLate: false }) as const,
        ),
        ...SENT.map((failure) => ({ kind: 'failed', id, failure, sent, isLate: false }) as const),
        { kind: 'failed', id, failure: 'lost', sent, isLate: true },
      ];
    };
    return this.places.map(eventsOf).filter((events) => events.length > 0);
  }

  apply(event: AttemptEvent): void {
    const place = event.kind === 'left' ? undefined : this.places[event.id];
    const wins = event.kind === 'responded' && !event.isError && this.answers === 0 && !this.hasLeft;
    if (place === undefined) this.hasLeft = true;
    else if (event.kind === 'granted' || event.kind === 'closed') place.at = 'slot';
    else if (event.kind === 'rejected') place.at = 'nowhere';
    else if (event.kind !== 'verdict') place.at = 'closing';
    if (event.kind === 'failed' && event.sent === 'nothing') this.#runs--;
    if (event.kind === 'failed' && event.failure === 'exited') this.#exits++;
    this.#hasWithdrawn = false;
    for (const effect of this.#attempts.step(event)) this.#perform(effect, event);
    if (wins) assert(this.answers === 1, 'AT1: the first response wins');
    assert(place?.at !== 'slot', 'AT2: a slot is used or freed');
    assert(this.#runs <= this.#maxRuns, 'AT3');
    assert(this.#method === 'safe' || this.#runs - this.#exits <= 1, 'AT3: one live attempt');
    const open = this.places.filter(({ at, isCanceled }) => !isCanceled && (at === 'queue' || at === 'wire'));
    assert(open.length <= (this.answers > 0 || this.hasLeft ? 0 : 2), 'AT4');
    if (wins && this.#runs > 1 && this.places.length > 1)
      this.seen.add(event.id === 0 ? 'first wins' : 'hedge wins');
  }

  #perform({ kind, id }: AttemptEffect, cause: AttemptEvent): void {
    const place = (this.places[id] ??= { at: 'queue', isCanceled: false });
    this.seen.add(kind);
    if (kind === 'hedge')
      assert(
        this.#hasWithdrawn || (cause.kind === 'verdict' && cause.verdict === 'unreachable'),
        'the budget',
      );
    else if (kind === 'cancel') {
      assert(place.at !== 'wire' || cause.kind === 'responded' || cause.kind === 'left', 'AT4');
      place.isCanceled = true;
    } else if (kind === 'respond' || kind === 'fail' || kind === 'reject')
      assert(++this.answers === 1 && !this.hasLeft, 'AT1');
    else {
      assert(place.at === 'slot' && (kind === 'free' || !place.isCanceled), 'AT2');
      place.at = ({ send: 'wire', pause: 'closing', requeue: 'queue', free: 'nowhere' } as const)[kind];
      if (kind === 'send') this.#runs++;
    }
  }
}

it('gives one response, frees each slot once, and never has two live attempts of an unsafe request', async () => {
  const seen = new Set<string>();
  const pick = fc.noBias(fc.nat(9_999));
  const script = fc.record({
    method: fc.constantFrom<MethodKind>('safe', 'safe', 'idempotent', 'other'),
    sent: fc.constantFrom<Sent>('headers', 'headers', 'body'),
    budget: fc.nat(4),
    leavesAt: fc.nat(60),
    picks: fc.array(fc.tuple(pick, pick), { maxLength: 40, size: 'max' }),
  });
  const property = fc.property(script, ({ method, sent, budget, leavesAt, picks }) => {
    const world = new World(method, sent, budget);
    for (let step = 0; step < 100; step++) {
      if (step === leavesAt) world.apply({ kind: 'left' });
      const [ticket = 0, choice = 0] = picks[step] ?? [];
      const possible = world.possible();
      const events = possible[ticket % possible.length];
      const event = events?.[choice % events.length];
      if (event === undefined) break;
      world.apply(event);
    }
    for (const kind of world.seen) seen.add(kind);
    return world.possible().length === 0 && (world.answers === 1 || world.hasLeft);
  });
  await fc.assert(property, { seed: 7, numRuns: 10_000 });
  expect([...seen].sort().join()).toBe(
    'cancel,fail,first wins,free,hedge,hedge wins,pause,reject,requeue,respond,send',
  );
});
