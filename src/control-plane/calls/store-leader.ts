/**
 * Moves the leadership of the queue's stream away from a sick NATS server. The queue of asynchronous calls is
 * a NATS stream with copies on several servers. The stream has a leader of its own, which NATS elects.
 * store-watch.ts calls `suspect` after a slow check of the stream, or if a copy does not respond. This file
 * then surveys the servers for a few seconds, and asks that leader to hand over if `queueHandover` finds it
 * sick.
 */
import type { CallRecords } from '../../calls/records.ts';
import {
  queueHandover,
  QueueHandoverPace,
  type HealthRound,
  type QueueHandover,
} from '../../core/calls/queue-handover.ts';
import { explain } from '../../lib/errors.ts';
import { sleep } from '../../lib/waiting.ts';
import type { StoreInfo } from '../../ports/call-store.ts';
import type { ServerHealth } from '../../ports/queue-servers.ts';
import type { Leadership } from '../leader/leadership.ts';

const ROUNDS = 20;
const ROUND_MS = 200;
/** How long to wait for the stream's present leader. A sound one responds sooner. */
const CONFIRM_MS = 500;

export interface SurveyedStore {
  readonly records: CallRecords;
  /** Returns the sequence number of the last record that baton's leader has received. */
  seq(): number;
  /** Returns the server's name, with its host if that is known. */
  describe(server: string): string;
}

export class StoreLeader {
  readonly #term: Leadership;
  readonly #health: ServerHealth;
  readonly #store: SurveyedStore;
  readonly #pace = new QueueHandoverPace();
  #isSurveying = false;

  constructor(term: Leadership, health: ServerHealth, store: SurveyedStore) {
    this.#term = term;
    this.#health = health;
    this.#store = store;
  }

  suspect(): void {
    const { clock, logger } = this.#term.ports;
    const { group } = this.#store.records.known ?? {};
    if (this.#isSurveying || group === undefined || !this.#pace.allows(group.leader, clock.now())) return;
    this.#isSurveying = true;
    void this.#survey()
      .then((handover) => handover && this.#ask(handover))
      .catch((error: unknown) =>
        logger.warn({ error: explain(error) }, 'the leader of the queue has not confirmed its handover'),
      )
      .finally(() => (this.#isSurveying = false));
  }

  async #survey(): Promise<QueueHandover | undefined> {
    const { clock } = this.#term.ports;
    const first = { seq: this.#store.seq(), atMs: clock.now() };
    const asked: Promise<HealthRound>[] = [];
    while (asked.length < ROUNDS) {
      if (this.#term.isOver) return undefined;
      asked.push(this.#health.round());
      await sleep(clock, ROUND_MS);
    }
    const rounds = await Promise.all(asked);
    const recordsPerSecond = (1_000 * (this.#store.seq() - first.seq)) / (clock.now() - first.atMs);
    const { group, silentCopies: silent = [] } = (await this.#latestInfo()) ?? {};
    return group && queueHandover({ silent, rounds, recordsPerSecond, ...group });
  }

  /**
   * Reads the stream's state again, because JetStream may have elected another leader meanwhile. A sick one
   * may not respond, and then the last response counts.
   */
  async #latestInfo(): Promise<StoreInfo | undefined> {
    const { records } = this.#store;
    await Promise.race([records.refresh().catch(() => undefined), sleep(this.#term.ports.clock, CONFIRM_MS)]);
    return records.known;
  }

  async #ask({ from, to, cause }: QueueHandover): Promise<void> {
    const nowMs = this.#term.ports.clock.now();
    if (this.#term.isOver || !this.#pace.allows(from, nowMs)) return;
    this.#pace.asked(from, nowMs);
    const message = `the queue's leader ${this.#store.describe(from)} ${cause}; asking it to hand over to ${to}`;
    this.#term.event('queue-handover', from, message);
    await this.#store.records.store.handOver?.(to);
  }
}
