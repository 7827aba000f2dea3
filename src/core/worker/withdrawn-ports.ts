/**
 * A worker's list of withdrawn sandboxes, which the leader has taken out of service, but whose TCP address a
 * data plane may still have. Such a port must not go to another function yet, because that function would get
 * the old one's requests.
 *
 * The leader broadcasts withdrawals in numbered batches. A beacon's `storedSeq` is the last batch that all
 * data planes have stored (stored-seq.ts in the leader), and worker-core.ts frees the ports up to it. Without
 * that, a port stays unused for a fixed time.
 */
import type { SandboxId } from '../../lib/ids.ts';

/**
 * The list has room for as many sandboxes as there are ports. The ports of further ones stay unused for the
 * full time.
 */
const MOST = 65_536;

export class WithdrawnPorts {
  /** For each sandbox, the number of the endpoint batch that withdrew it, under the current fence. */
  readonly #seqs = new Map<SandboxId, number>();

  get isEmpty(): boolean {
    return this.#seqs.size === 0;
  }

  add(sandbox: SandboxId, withdrawSeq: number): void {
    if (this.#seqs.size < MOST) this.#seqs.set(sandbox, withdrawSeq);
  }

  /**
   * Removes and returns the sandboxes that no data plane has any more, up to the first that one may still
   * have.
   */
  take(storedSeq: number): SandboxId[] {
    const dropped: SandboxId[] = [];
    for (const [sandbox, seq] of this.#seqs) {
      // Drain commands come nearly in the order of their withdrawals.
      if (seq > storedSeq) break;
      this.#seqs.delete(sandbox);
      dropped.push(sandbox);
    }
    return dropped;
  }

  /** Call this for a new fence, whose leader numbers its batches from the beginning. */
  clear(): void {
    this.#seqs.clear();
  }
}
