/**
 * A data plane's table of its peers: the workers and other data planes that it sends requests to. Each has a
 * verdict on whether it responds (peer.ts). peer-watch.ts sends the probes, and the dispatcher reads the
 * verdicts. A process that returns at another address counts as another peer.
 *
 * A probe is a small request that shows whether a peer is there. In a connection check, the leader asks the
 * data plane to try the port on which a worker or another data plane listens.
 */
import type { ConnectionCheck } from '../model/messages/condition.ts';
import type { Endpoint, RevisionOwner } from '../model/sandbox.ts';
import { FORGOTTEN_MS, Peer, UNREACHABLE_MS, type Verdict } from './peer.ts';

const keyOf = ({ id, address }: ConnectionCheck): string => `${id} ${address}`;

const withoutPort = (address: string): string => address.slice(0, address.lastIndexOf(':'));

/**
 * Returns the address at which a revision's owner is probed. That is the data plane which dispatches all its
 * requests.
 */
export const ownerTarget = ({ dataPlane, peer }: RevisionOwner): ConnectionCheck => ({
  kind: 'peer',
  id: dataPlane,
  address: `tcp:${peer}`,
});

export class Peers {
  /** The silence after which a peer counts as unreachable. */
  unreachableMs: number = UNREACHABLE_MS.unannounced;
  readonly #peers = new Map<string, Peer>();
  /**
   * For each worker, the port that has passed a connection check. Other ports are not probed, because one
   * behind a firewall would never answer.
   */
  readonly #listeners = new Map<string, ConnectionCheck>();
  #sweptMs = Number.NEGATIVE_INFINITY;

  /**
   * Returns the address at which the endpoint's worker is probed. A sandbox's own port does not qualify,
   * because a full backlog looks like a silent host. Without TLS, there is none until a port at the sandbox's
   * own host address has passed a check, and so never for a unix socket.
   */
  targetOf({ worker, address }: Endpoint): ConnectionCheck | undefined {
    if (address.startsWith('tls:'))
      return { kind: 'worker', id: worker, address: address.slice(0, address.lastIndexOf('/')) };
    const listener = this.#listeners.get(worker);
    return listener && withoutPort(listener.address) === withoutPort(address) ? listener : undefined;
  }

  find(target: ConnectionCheck): Peer | undefined {
    return this.#peers.get(keyOf(target));
  }

  verdictOn(target: ConnectionCheck | undefined): Verdict {
    return (target && this.find(target))?.verdict ?? 'sound';
  }

  /** Returns the peer, creates it if necessary, and notes that it is in use. */
  use(target: ConnectionCheck, nowMs: number): Peer {
    let peer = this.find(target);
    if (peer === undefined) {
      peer = new Peer(target, nowMs);
      this.#peers.set(keyOf(target), peer);
    }
    peer.usedMs = nowMs;
    return peer;
  }

  /**
   * Call this when the target has passed a connection check.
   * @returns whether its worker was known under another address before
   */
  checked(target: ConnectionCheck, nowMs: number): boolean {
    this.use(target, nowMs);
    if (target.kind !== 'worker') return false;
    const before = this.#listeners.get(target.id) ?? target;
    this.#listeners.set(target.id, target);
    return before.address !== target.address;
  }

  /**
   * Whether the verdict on the target concerns any request. It does not for a worker's port without TLS that
   * has not passed a check.
   */
  isInUse({ kind, id, address }: ConnectionCheck): boolean {
    return kind === 'peer' || address.startsWith('tls:') || this.#listeners.get(id)?.address === address;
  }

  all(): Peer[] {
    return [...this.#peers.values()];
  }

  /** Forgets the peers that have had no request and no check for long, except those in `watched`. */
  sweep(nowMs: number, watched: { has(peer: Peer): boolean }): void {
    if (nowMs - this.#sweptMs < FORGOTTEN_MS) return;
    for (const [key, peer] of this.#peers) {
      if (peer.usedMs >= this.#sweptMs || watched.has(peer)) continue;
      const { id, address } = peer.target;
      this.#peers.delete(key);
      if (this.#listeners.get(id)?.address === address) this.#listeners.delete(id);
    }
    this.#sweptMs = nowMs;
  }
}
