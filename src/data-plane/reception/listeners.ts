/**
 * Opens and closes the listeners for callers and for monitoring, for data-plane.ts. On a host of `baton
 * host`, their sockets outlive the process, and other data planes may serve them too (ADR 64). There is then
 * also a relay port, for the calls of the host's own functions.
 *
 *   OP1  A data plane that shares the ports accepts connections only while it can serve like the others.
 *   OP2  The relay's port closes last, because the last requests may call other functions, and no other data
 *        plane may run.
 *   OP3  The only data plane accepts connections until its running requests have ended, since its successor
 *        starts only after its exit.
 */
import { METRICS_CONTENT_TYPE } from '../../lib/exposition.ts';
import { holdsWithin, until, within } from '../../lib/waiting.ts';
import type { InboundRequest } from '../../ports/http-front.ts';
import type { DataPlaneConfig, DataPlanePorts } from '../config.ts';
import type { PublicListeners } from '../https/public-listeners.ts';
import type { Reception } from './reception.ts';
import { ownPathOf } from './routing.ts';

/** After this time without a leader's confirmation, the ports open with the saved tables. */
const CONFIRMATION_MS = 2_000;
const POLL_MS = 50;
const SHORT_GRACE_MS = 1_000;

export class Listeners {
  callerPort: number;
  isOpen = false;
  readonly #config: DataPlaneConfig;
  readonly #ports: DataPlanePorts;
  readonly #reception: Reception;
  readonly #public: PublicListeners | undefined;

  constructor(
    config: DataPlaneConfig,
    ports: DataPlanePorts,
    reception: Reception,
    forBrowsers?: PublicListeners,
  ) {
    this.callerPort = config.caller.port;
    this.#config = config;
    this.#ports = ports;
    this.#reception = reception;
    this.#public = forBrowsers;
  }

  get areShared(): boolean {
    return this.#ports.host?.hasSiblings() === true;
  }

  async open(): Promise<void> {
    const { front, adminFront, host } = this.#ports;
    const { caller, admin } = this.#config;
    const onCaller = (request: InboundRequest): void => this.#reception.onCaller(request);
    await host?.relayFront.listen(host.relay, onCaller);
    this.callerPort = (await front.listen(caller, onCaller)).port;
    if (admin !== undefined) await adminFront?.listen(admin, (request) => this.#onAdmin(request));
    await this.#public?.listen();
    // This one opens last, since `baton host` takes its response as the end of the start.
    await host?.ownAdminFront.listen(host.ownAdmin, (request) => this.#reception.onAdmin(request));
    this.isOpen = true;
  }

  /** Opens the shared ports once this data plane can serve like the others (OP1). */
  async openWhenAble(hasTables: () => boolean, isConfirmed: () => boolean): Promise<void> {
    const { clock } = this.#ports;
    const isCurrent = (): boolean => isConfirmed() && this.#public?.certificates.isPulling !== true;
    await until(clock, hasTables, { everyMs: POLL_MS });
    await holdsWithin(clock, isCurrent, { everyMs: POLL_MS, timeoutMs: CONFIRMATION_MS });
    // A data plane that has no certificates yet must not open the shared ports. A load balancer would send it
    // requests, because another data plane of the host may respond to the balancer's health check.
    await until(clock, () => this.#public?.certificates.firstPull !== 'missing', { everyMs: POLL_MS });
    await this.open();
  }

  /** Prepares the listeners of a host for a stop. Call this while the data plane is still ready. */
  async prepareStop(graceMs: number): Promise<void> {
    const { clock, adminFront, front, publicFront, host } = this.#ports;
    // The other data planes respond to a balancer's checks from now on (OP1).
    if (this.areShared) return adminFront?.close(SHORT_GRACE_MS);
    // The only data plane keeps accepting until its running requests end, for at most `graceMs`, since its
    // successor starts only after its exit (OP3).
    const fronts = [front, publicFront?.https, publicFront?.http, host?.relayFront];
    const marks = fronts.flatMap((one) => one?.markRunning?.() ?? []);
    await holdsWithin(clock, () => marks.every((haveEnded) => haveEnded()), {
      everyMs: POLL_MS,
      timeoutMs: graceMs,
    });
  }

  async closeForCallers(graceMs: number): Promise<void> {
    const { clock, front, host } = this.#ports;
    const endMs = clock.now() + graceMs;
    const closed = Promise.all([front.close(graceMs), this.#public?.close(graceMs)]);
    // The relay closes last (OP2). With shared ports, it meanwhile accepts calls that the other data planes'
    // requests cause, and those need time to finish too. So it waits for the other listeners for only half of
    // the grace period.
    await (this.areShared ? within(clock, graceMs / 2, closed) : closed);
    await Promise.all([closed, host?.relayFront.close(Math.max(SHORT_GRACE_MS, endMs - clock.now()))]);
  }

  async closeForMonitoring(): Promise<void> {
    await Promise.all([this.#ports.adminFront?.close(0), this.#ports.host?.ownAdminFront.close(0)]);
  }

  /**
   * Serves the admin port. If it is shared, any of the data planes may get a scrape, so each returns the
   * metrics of all.
   */
  #onAdmin(request: InboundRequest): void {
    const isScrape = request.method === 'GET' && ownPathOf(request.target) === '/metrics';
    if (!isScrape || !this.areShared) return this.#reception.onAdmin(request);
    void this.#ports.host
      ?.metrics()
      .then((text) =>
        request.respond(200, [['content-type', METRICS_CONTENT_TYPE]], new TextEncoder().encode(text)),
      );
  }
}
