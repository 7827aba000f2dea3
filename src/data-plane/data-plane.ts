/**
 * The data plane role: it queues requests, balances them over sandboxes, and proxies them. It gets its tables
 * from the leader's broadcasts and from its table file, so requests to warm functions need neither a leader
 * nor the bus.
 *
 * The entry points in bin/processes create it. This file has the order of its start and its stop, and
 * parts.ts creates and connects its parts.
 */
import type { Endpoint } from '../core/model/sandbox.ts';
import { within } from '../lib/waiting.ts';
import type { DataPlaneConfig, DataPlanePorts } from './config.ts';
import type { DataPlaneFigures } from './monitoring/metrics.ts';
import { Parts } from './parts.ts';

/**
 * Requests that still wait are rejected this long before the end of a stop, so that callers can read the
 * response.
 */
const LAST_WORD_MS = 250;

export class DataPlane {
  /** The port on which other data planes reach this one. It is 0 until `start` has opened it. */
  peerPort = 0;
  readonly #config: DataPlaneConfig;
  readonly #ports: DataPlanePorts;
  readonly #parts: Parts;
  /** Whether `stop` has been called. The data plane then first waits for its asynchronous calls. */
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

  /**
   * Resolves once requests are served, at first from the table file if there is one.
   * @throws BatonError `io`
   */
  async start(): Promise<void> {
    const { peerFront } = this.#ports;
    const { tables, access, publicListeners, listeners } = this.#parts;
    const { peer } = this.#config;
    await Promise.all([tables.load(), access.keySets.load(), publicListeners?.certificates.load()]);
    // Tables from the file may be outdated, so requests first wait briefly for a leader to confirm them.
    if (tables.synced) this.#parts.startupGate.close(this.#config.startupGateMs);
    this.#parts.run();
    // Ports that are shared with other data planes of the host open later, because those can serve meanwhile.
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
      // The data plane may already have requests: forwarded by its peers, or from the ports that did open.
      await this.stop();
      throw error;
    }
  }

  /**
   * Whether a leader that knows this run of the process has sent all functions and endpoints. Before that,
   * the tables may be as old as their file.
   */
  get isConfirmed(): boolean {
    return this.#parts.confirmation.isConfirmed;
  }

  /** Whether the data plane has had no contact with a leader for longer than an election takes. */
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
   * Stops the data plane. It serves on until its asynchronous calls have ended or timed out, for at most
   * `callGraceMs`, since they may call other functions, and it may be the only data plane. Then it lets
   * requests in flight finish for up to `drainGraceMs`. Requests that are still queued shortly before the end
   * are rejected.
   * @param onWait is called with the number of running calls, once a second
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
    // Other data planes forward requests to this one while it is reachable, so the peer listener closes later
    // and lets them finish.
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
