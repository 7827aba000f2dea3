/**
 * Detects peers that have fallen silent. A peer is a worker, or another data plane. A host that loses power
 * closes no connection, so its requests would otherwise wait for their timeouts (ADR 60).
 *
 * This file probes the peers that requests (attempt.ts) wait for, or that the leader asks about.
 * core/dispatch/peer.ts turns the results into a verdict: sound, suspect or unreachable. Each verdict is
 * passed to the dispatcher and to the peer's open requests, which end when the peer is lost or has restarted.
 */
import {
  FORGOTTEN_MS,
  LOST_MS,
  PEER_TICK_MS,
  REPEAT_PROBE_MS,
  UNREACHABLE_MS,
  type Peer,
} from '../../core/dispatch/peer.ts';
import type { Peers } from '../../core/dispatch/peers.ts';
import type { Beacon } from '../../core/model/messages/broadcast.ts';
import type { ConnectionCheck, Fault } from '../../core/model/messages/condition.ts';
import type { Suspicion } from '../../core/model/messages/data-plane-report.ts';
import type { Clock, Logger, Timer } from '../../ports/system.ts';
import type { ProbeResult, Upstream } from '../../ports/upstream.ts';

/**
 * When a peer has restarted, the requests that were sent to its old process are ended. A request sent within
 * this margin before the start is spared, because it may have reached the new process.
 */
const START_MARGIN_MS = 250;
/** If more peers than this are unreachable, those without requests are probed less often. */
const MAX_PROBED_AT_ONCE = 50;

/** An open request (invocation/attempt.ts). */
export interface Watched {
  transmit(): void;
  onVerdict(peer: Peer): void;
  waitsSince(atMs: number): boolean;
  onLost(peer: Peer, why: string): void;
}

interface PeerWatchOptions {
  readonly self: string;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly upstream: Upstream;
  readonly peers: Peers;
  /** Is called when the verdict on this peer has changed. */
  readonly onVerdict: (target: ConnectionCheck) => void;
  /** Is called when a peer may have entered or left the result of {@link PeerWatch.faults}. */
  readonly onFault: () => void;
}

export class PeerWatch {
  readonly upstream: Upstream;
  readonly #clock: Clock;
  readonly #options: PeerWatchOptions;
  /** The peers with open requests or an unanswered probe. No timer runs without one. */
  readonly #watched = new Map<Peer, Set<Watched>>();
  #timer: Timer | undefined = undefined;
  #isStopped = false;

  constructor(options: PeerWatchOptions) {
    this.#options = options;
    this.#clock = options.clock;
    this.upstream = options.upstream;
  }

  /**
   * Watches a request, and has it transmitted if its peer is sound. One that is not safe to repeat may first
   * wait for a probe.
   * @returns the peer, or undefined if it cannot be probed
   */
  add(target: ConnectionCheck | undefined, exchange: Watched, isSafe: boolean): Peer | undefined {
    if (target === undefined || this.upstream.probe === undefined) {
      exchange.transmit();
      return undefined;
    }
    const nowMs = this.#clock.now();
    const peer = this.#options.peers.use(target, nowMs);
    this.#watch(peer).add(exchange);
    // The dispatcher may have chosen the peer just before a bad verdict. The request then receives that
    // verdict instead of being sent.
    if (peer.verdict !== 'sound') this.#clock.soon(() => exchange.onVerdict(peer));
    else if (isSafe || peer.isFresh(nowMs) || peer.isUnknown) exchange.transmit();
    else if (!peer.isProbed) this.#probe(peer);
    return peer;
  }

  /** Notes a sign of life from the peer, which ends any suspicion. */
  heard(peer: Peer, sentMs?: number): void {
    const { verdict, isProbed } = peer;
    peer.heard(this.#clock.now(), sentMs);
    if (!isProbed) return;
    // The open requests are notified before the dispatcher. Otherwise the dispatcher would use the peer's
    // free capacity for the repeats of those same requests.
    for (const exchange of this.#openAt(peer)) exchange.onVerdict(peer);
    if (verdict === 'sound') return;
    this.#options.logger.info({ peer: peer.target.id }, 'a peer responds again');
    this.#options.onVerdict(peer.target);
    if (verdict === 'unreachable') this.#options.onFault();
  }

  remove(peer: Peer, exchange: Watched): void {
    this.#watched.get(peer)?.delete(exchange);
  }

  /**
   * Probes the other data planes after a change of leader. The previous leader's host may be lost, and the
   * new leader does not know the address of its data plane.
   */
  onLeader(): void {
    for (const peer of this.#options.peers.all()) if (peer.target.kind === 'peer') this.#ask(peer);
  }

  /**
   * Probes the peers that the beacon asks to check, and acts on those that are silent towards the leader too.
   */
  onBeacon({ suspicionMs, checks, silent }: Pick<Beacon, 'suspicionMs' | 'checks' | 'silent'>): void {
    const { peers, self } = this.#options;
    const nowMs = this.#clock.now();
    peers.unreachableMs = Math.max(suspicionMs, UNREACHABLE_MS.least);
    for (const target of checks?.rows ?? [])
      if (target.kind === 'worker' || target.id !== self) this.#probe(peers.use(target, nowMs), true);
    if (checks !== undefined) peers.sweep(nowMs, this.#watched);
    for (const peer of silent?.rows.flatMap((target) => peers.find(target) ?? []) ?? []) {
      if (peer.silentMs >= peers.unreachableMs) this.#lose(peer);
      // The leader needs a verdict on a silent data plane before it assigns that one's asynchronous calls
      // again.
      else if (peer.target.kind === 'peer' && !peer.isFresh(nowMs)) this.#ask(peer);
    }
  }

  /**
   * Returns the peers with a fault. The most recently used come first, since a report has room for only some.
   */
  faults(): Fault[] {
    const failed = this.#options.peers.all().filter(({ fault }) => fault !== undefined);
    return failed
      .sort((a, b) => b.usedMs - a.usedMs)
      .map(({ target: { kind, id, address }, fault = '' }) => ({
        kind,
        subject: id,
        place: address,
        detail: fault,
      }));
  }

  /**
   * Returns the watched peers that do not respond, as far as requests may use them. A report has room for
   * only some, so those with the most open requests come first, then the latest.
   */
  suspicions(): Suspicion[] {
    const { peers } = this.#options;
    return [...this.#watched]
      .filter(([{ verdict, silentMs }]) => verdict !== 'sound' || silentMs >= peers.unreachableMs)
      .filter(([{ target }]) => peers.isInUse(target))
      .sort(([, a], [, b]) => a.size - b.size)
      .map(([{ target, verdict }]) => ({ isUnreachable: verdict === 'unreachable', ...target }))
      .reverse();
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  /** Gives the peer up as lost, and ends its open requests. */
  #lose(peer: Peer): void {
    const { verdict } = peer;
    // If this process could not send its probes, it has no verdict of its own, and takes the leader's.
    peer.verdict = 'unreachable';
    if (verdict !== peer.verdict) this.#announce(peer);
    this.#end(peer, this.#openAt(peer), 'was lost');
  }

  #end(peer: Peer, open: readonly Watched[], why: string): void {
    if (open.length === 0) return;
    this.#options.logger.warn(
      { peer: peer.target.id, requests: open.length },
      `a peer ${why}; ending its requests`,
    );
    for (const exchange of open) exchange.onLost(peer, why);
  }

  #openAt(peer: Peer): Watched[] {
    return [...(this.#watched.get(peer) ?? [])];
  }

  #watch(peer: Peer): Set<Watched> {
    let open = this.#watched.get(peer);
    if (open === undefined) {
      open = new Set();
      this.#watched.set(peer, open);
      this.#arm();
    }
    return open;
  }

  #ask(peer: Peer): void {
    peer.isAsked = true;
    if (!peer.isProbed) this.#probe(peer);
  }

  /** Sends a probe. `isCheck` is true for one that the leader's beacon has asked for. */
  #probe(peer: Peer, isCheck = false): void {
    if (this.upstream.probe === undefined || this.#isStopped) return;
    const sentMs = this.#clock.now();
    peer.probed();
    this.#watch(peer);
    this.upstream.probe(peer.target, (result) => {
      if (!this.#isStopped) this.#onResult(peer, result, sentMs, isCheck);
    });
  }

  #onResult(peer: Peer, { evidence, error, uptime }: ProbeResult, sentMs: number, isCheck: boolean): void {
    const { peers, onVerdict, onFault } = this.#options;
    const { fault, target } = peer;
    // A later probe or request has had a response.
    if (evidence === 'silence' && !peer.isProbed) return;
    peer.error = error;
    peer.isUnknown = evidence === 'none';
    if (error === undefined) peer.failedChecks = 0;
    // The first failure of a probe that the leader has asked for is followed by a second probe.
    else if (isCheck && ++peer.failedChecks === 1)
      this.#clock.after(REPEAT_PROBE_MS, () => this.#probe(peer, true));
    if (uptime !== undefined && uptime.incarnation !== peer.incarnation) {
      peer.incarnation = uptime.incarnation;
      const startedMs = sentMs - uptime.ms - START_MARGIN_MS;
      this.#end(
        peer,
        this.#openAt(peer).filter((one) => one.waitsSince(startedMs)),
        'has restarted',
      );
    }
    if (evidence === 'answer') this.heard(peer, sentMs);
    if (evidence === 'answer' && isCheck && peers.checked(target, this.#clock.now())) onVerdict(target);
    // This probe was no evidence. The requests that wait for it may still find an open connection.
    if (peer.isUnknown) for (const exchange of this.#openAt(peer)) exchange.onVerdict(peer);
    if ((fault === undefined) !== (peer.fault === undefined)) onFault();
  }

  #arm(): void {
    if (this.#timer !== undefined || this.#isStopped) return;
    this.#timer = this.#clock.after(PEER_TICK_MS, () => {
      this.#timer = undefined;
      const unreachable = [...this.#watched.keys()].filter(({ verdict }) => verdict === 'unreachable');
      const idleProbeMs = REPEAT_PROBE_MS * Math.ceil(unreachable.length / MAX_PROBED_AT_ONCE);
      for (const [peer, open] of [...this.#watched]) {
        const isLongGone = Math.min(peer.silentMs, this.#clock.now() - peer.usedMs) >= FORGOTTEN_MS;
        if (open.size > 0 || (peer.isProbed && !isLongGone)) this.#tick(peer, open.size > 0, idleProbeMs);
        else this.#release(peer);
      }
      if (this.#watched.size > 0) this.#arm();
    });
  }

  #tick(peer: Peer, hasRequests: boolean, idleProbeMs: number): void {
    const { verdict } = peer;
    const { unreachableMs } = this.#options.peers;
    const isProbeDue = peer.tick(this.#clock.now(), unreachableMs, hasRequests);
    if (peer.needsConnection) this.upstream.reconnect?.(peer.target, Math.max(LOST_MS, unreachableMs));
    const isSkipped = verdict === 'unreachable' && !hasRequests && peer.silentMs % idleProbeMs > 0;
    if (isProbeDue && !isSkipped) this.#probe(peer);
    if (peer.verdict !== verdict) this.#announce(peer);
    if (peer.isLost) this.#lose(peer);
  }

  #announce(peer: Peer): void {
    const { logger, onVerdict, onFault } = this.#options;
    const { target } = peer;
    if (peer.verdict === 'unreachable') onFault();
    logger.info({ peer: target.id, address: target.address }, `a peer is ${peer.verdict}`);
    onVerdict(target);
    for (const exchange of this.#openAt(peer)) exchange.onVerdict(peer);
  }

  #release(peer: Peer): void {
    this.#watched.delete(peer);
    if (!peer.isProbed) return;
    peer.reset();
    this.#options.onVerdict(peer.target);
  }
}
