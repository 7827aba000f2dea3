/**
 * The data-plane role: queue, throttle, load balancer and proxy. It gets its tables from the leader's broadcasts and from its table file.
 * Requests to warm functions need neither a leader nor the bus. This file has the order of its start and its stop.
 */
import type { Endpoint } from '../core/model/sandbox.ts';
import { within } from '../lib/waiting.ts';
import type { DataPlaneConfig, DataPlanePorts } from './config.ts';
import type { DataPlaneFigures } from './monitoring/metrics.ts';
import { Parts } from './parts.ts';

/** Requests that still wait are refused this long before shutdown, so that callers can read the response. */
const LAST_WORD_MS = 250;

export class DataPlane {
  peerPort = 0;
  readonly #config: DataPlaneConfig;
  readonly #ports: DataPlanePorts;
  readonly #parts: Parts;
  /** It waits for its asynchronous calls before it stops. */
  #isFinishing = false;

  constructor(config: DataPlaneConfig, ports: DataPlanePorts) {
    this.#config = config;
    this.#ports = ports;
    this.#parts = new Parts(config, ports);
  }

  get callerPort(): number {
    return this.#parts.listeners.callerPort;
  }

  figures(): DataPlaneFigures {
    return this.#parts.figures();
  }

  /** Resolves once requests are served, at first from the table file if there is one. @throws BatonError `io` */
  async start(): Promise<void> {
    const { peerFront } = this.#ports;
    const { tables, access, publicListeners, listeners } = this.#parts;
    const { peer } = this.#config;
    await Promise.all([tables.load(), access.keySets.load(), publicListeners?.certificates.load()]);
    if (tables.synced) this.#parts.startupGate.close(this.#config.startupGateMs);
    this.#parts.run();
    if (!listeners.areShared) await listeners.open();
    this.peerPort = (
      await peerFront.listen(peer, (request) => this.#parts.peerReception.onPeer(request))
    ).port;
    this.#parts.connect(this.peerPort);
    if (listeners.isOpen) return;
    try {
      await listeners.openWhenAble(
        () => tables.synced,
        () => this.#parts.confirmation.isConfirmed,
      );
    } catch (error) {
      // It may have requests already, as an owner or from the ports that did open.
      await this.stop();
      throw error;
    }
  }

  /** A leader that knows this incarnation has sent all functions and endpoints. Before that, the tables may be as old as their file. */
  get isConfirmed(): boolean {
    return this.#parts.confirmation.isConfirmed;
  }

  /** It has had no contact with a leader for longer than an election takes. */
  get isCutOff(): boolean {
    return this.#parts.link.isLeaseOver;
  }

  get isReady(): boolean {
    return this.#parts.isReady;
  }

  /** This data plane's endpoint table. */
  get endpoints(): readonly Endpoint[] {
    return this.#parts.tables.endpoints.endpoints();
  }

  /**
   * Serves on until its asynchronous calls have ended, since they may call other functions, and it may be the only data plane. Then lets
   * requests in flight finish for up to `drainGraceMs`. Requests still queued shortly before the end are refused.
   * @param onWait gets the number of running calls, once a second
   */
  async stop(onWait: (running: number) => void = () => undefined): Promise<void> {
    if (this.#isFinishing) return;
    this.#isFinishing = true;
    if (this.#config.isEphemeral === true) this.#parts.reporter?.announceLeaving();
    await this.#parts.calls.finish(onWait);
    if (this.#ports.host !== undefined) await this.#parts.listeners.prepareStop(this.#config.drainGraceMs);
    this.#parts.isStopping = true;
    const { clock, peerFront, upstream } = this.#ports;
    const { drainGraceMs } = this.#config;
    const endMs = clock.now() + drainGraceMs;
    const lastWord = clock.after(drainGraceMs - Math.min(LAST_WORD_MS, drainGraceMs / 2), () =>
      this.#parts.turnAway(),
    );
    const drained = this.#parts.calls.drain(drainGraceMs);
    const closed = this.#parts.listeners.closeForCallers(drainGraceMs);
    // Peers forward requests to the owner while it is reachable, so the peer listener closes later and lets them finish.
    await within(this.#ports.clock, drainGraceMs / 2, closed);
    this.#parts.reporter?.onPeerListenerClosed();
    await Promise.all([closed, drained, peerFront.close(endMs - clock.now())]);
    lastWord.cancel();
    await this.#parts.disconnect();
    await Promise.all([
      upstream.close(),
      this.#parts.listeners.closeForMonitoring(),
      this.#ports.tracer?.close(),
    ]);
  }
}
