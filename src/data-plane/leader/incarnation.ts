/**
 * The incarnation of this data plane: the number that distinguishes this run of the process from earlier ones
 * under the same id. The data plane's messages to the leader carry it, and the leader ignores those of an
 * earlier incarnation.
 *
 * It is the wall clock at the start, and is not persisted. If the clock was set back between two starts, the
 * leader knows a later incarnation and would ignore this one. So the leader's replies with snapshots contain
 * the latest incarnation that it knows, and confirmation.ts passes that here. If it is later than this
 * process's own, the process adopts a still later one. But once the leader has accepted this process, a later
 * incarnation means that another process uses the same id.
 */
import type { DataPlaneId } from '../../lib/ids.ts';
import { type Incarnation, orderIncarnation } from '../../core/model/fence.ts';

/**
 * The relation of this incarnation to the one that the leader knows:
 * - `heard`: the leader knows this one.
 * - `unheard`: the leader does not know it yet.
 * - `raised`: the leader would have ignored it, so it was replaced by a later one.
 * - `rival`: another process uses this id, and the leader accepts that one's messages.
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

  /**
   * Compares this incarnation with the leader's, and raises it if necessary.
   * @param heard the latest incarnation of this id that the leader knows, or all zeroes if it knows none
   */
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
