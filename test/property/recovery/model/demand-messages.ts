/**
 * The demand of a data plane: revisions whose queues the current leader has not acknowledged, and the
 * repeated messages about them.
 */
import type {
  Demand as DemandMessage,
  RevisionLoad,
} from '../../../../src/core/model/messages/data-plane-report.ts';
import { compareFence, type Fence } from '../../../../src/core/model/fence.ts';
import type { RevisionId } from '../../../../src/lib/ids.ts';
import type { World } from './interfaces.ts';

export interface DemandPorts {
  readonly isAlive: () => boolean;
  readonly fence: () => Fence;
  readonly load: (revision: RevisionId) => RevisionLoad;
  readonly send: (demand: Omit<DemandMessage, 'incarnation'>, onAck: () => void) => void;
}

export class Demand {
  readonly #queue: World['queue'];
  readonly #ports: DemandPorts;
  readonly #revisions = new Set<RevisionId>();
  #seq = 0;
  #resendMs = 20;
  #isScheduled = false;

  constructor(queue: World['queue'], ports: DemandPorts) {
    this.#queue = queue;
    this.#ports = ports;
  }

  /** A queue has begun or grown. */
  add(revision: RevisionId): void {
    this.#revisions.add(revision);
    this.#resendMs = 10;
    this.#sendSoon();
  }

  /** A new leader does not know the demand that its predecessor acknowledged. */
  onLeader(waiting: readonly RevisionId[]): void {
    for (const revision of waiting) this.#revisions.add(revision);
    this.#sendSoon();
  }

  #sendSoon(): void {
    if (this.#isScheduled || this.#revisions.size === 0) return;
    this.#isScheduled = true;
    this.#queue.after(0, () => {
      this.#isScheduled = false;
      this.#send();
    });
  }

  #send(): void {
    const { isAlive, load, fence, send } = this.#ports;
    if (!isAlive()) return;
    const loads = [...this.#revisions].map(load);
    for (const { revision, queued } of loads) if (queued === 0) this.#revisions.delete(revision);
    if (this.#revisions.size === 0) return;
    const seq = ++this.#seq;
    const waiting = loads.filter(({ queued }) => queued > 0);
    const sentUnder = fence();
    send({ kind: 'demand', seq, loads: waiting }, () => {
      if (compareFence(sentUnder, fence()) !== 0) return;
      for (const { revision } of waiting) this.#revisions.delete(revision);
    });
    this.#resendMs = Math.min(1_000, this.#resendMs * 2);
    this.#queue.after(this.#resendMs, () => this.#send());
  }
}
