/**
 * The incarnation of this process under its id. It is the wall clock at the start and is not persisted. If the clock was set back between two
 * starts, the leader knows a later incarnation and would ignore this one. So the leader's pull replies contain the latest incarnation that it
 * knows, and this process takes a later one if the leader has not heard it yet. After that, a later incarnation is another process with the
 * same id.
 */
import type { DataPlaneId } from '../../lib/ids.ts';
import { type Incarnation, orderIncarnation } from '../../core/model/fence.ts';

/**
 * `heard`: the leader knows this incarnation. `unheard`: not yet. `raised`: the leader would have ignored it, so it was replaced by a later
 * one. `rival`: another process uses this id, and the leader listens to that one.
 */
export type Standing = 'heard' | 'unheard' | 'raised' | 'rival';

export class OwnIncarnation {
  readonly dataPlane: DataPlaneId;
  #incarnation: Incarnation;
  #isHeard = false;

  constructor(dataPlane: DataPlaneId, wallMs: number, nonce: number) {
    this.dataPlane = dataPlane;
    this.#incarnation = { ms: wallMs, nonce };
  }

  get incarnation(): Incarnation {
    return this.#incarnation;
  }

  get isHeard(): boolean {
    return this.#isHeard;
  }

  /** @param heard the latest incarnation of this id that the leader knows; all zeroes: none */
  told(heard: Incarnation): Standing {
    const order = orderIncarnation(heard, this.#incarnation);
    switch (order) {
      case 'same':
        this.#isHeard = true;
        return 'heard';
      case 'older':
        return 'unheard';
      case 'newer':
      case 'duplicate':
        if (this.#isHeard) return 'rival';
        this.#incarnation = { ...this.#incarnation, ms: heard.ms + 1 };
        return 'raised';
      default:
        return order satisfies never;
    }
  }
}
