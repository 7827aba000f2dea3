/**
 * Keeps one user connected to one of several NATS servers, with its subscriptions.
 *
 *   NL1  it connects only to the servers that its configuration names, never to those that a server
 *        announces;
 *   NL2  the connection to a server that misses three pings is closed at once, and what was not sent yet is
 *        lost. An only server on this machine, with TLS, may miss more: it can only be slow, and new
 *        handshakes would make it slower;
 *   NL3  it returns to its first server, and leaves one that says that it is about to stop
 *        (https://docs.nats.io/running-a-nats-service/nats_admin/lame_duck_mode). The new connection
 *        subscribes before the old one ends, so nobody hears "no responders";
 *   NL4  it returns only after a message has come from the present server through the first: that one may be
 *        up, and cut off from the others;
 *   NL5  it leaves a server that its configuration no longer names in the same way;
 *   NL6  after a second without a beacon it also connects to its other servers, and moves to one that has
 *        beacons. NATS forwards a message only once, so one broken route hides the leader from a sound
 *        server. It does not return to a server without beacons.
 */
import { setImmediate as turn } from 'node:timers/promises';
import {
  AuthorizationError,
  createInbox,
  PermissionViolationError,
  type Msg,
  type NatsConnection,
  type NatsConnectionImpl,
  type Subscription,
} from 'nats';
import { explain } from '../../lib/errors.ts';
import { natsVersionWarning } from '../../lib/nats/nats-version.ts';
import { holdsWithin, sleep } from '../../lib/waiting.ts';
import type { Clock, Logger } from '../../ports/system.ts';
import { backgroundClock } from '../../os/clock.ts';
import { addressOf, dial, inboxOf, KeyRefusedError, PINGS_OUT, type Login } from './dial.ts';

/** Between two attempts at one server. */
const REDIAL_MS = 100;
const REDIAL_JITTER_MS = 150;
/** After a server has refused the user or its key. It logs every attempt. */
const REFUSED_MS = 1_000;
/** A server that fails for this long is warned of. */
const LATE_MS = 1_000;
/** Between two attempts to return; up to twice that, so that clients do not all come at once. */
const RETURN_MS = 2_000;
/** The pause doubles up to this while the first server is up but passes nothing on. */
const LONGEST_RETURN_MS = 30_000;
const ECHO_MS = 150;
const ECHOES = 4;
/**
 * The pings that an only server on this machine may miss. It can only be slow, and new TLS handshakes would
 * slow it further (NL2).
 */
const LOCAL_PINGS_OUT = 60;
/**
 * A message that is under way during a move may be lost or come twice. So it waits for this silence, but not
 * for long.
 */
const QUIET_MS = 10;
const QUIET_WAIT_MS = 1_000;
/** Requests that were sent before a move still get their answers. */
const LINGER_MS = 5_000;
/** NL6: five of the default intervals. */
const SILENCE_MS = 1_000;
/** The first beacon of a new leader may come a moment earlier through another server. */
const BEACONS_TO_MOVE = 2;
const SCOUT_POLL_MS = 50;
/** Between two searches, on average: a leader that often stalls must not cause a storm of handshakes. */
const SEARCH_MS = 5_000;

export interface LinkOptions extends Login {
  /** The first is preferred: it is on the same host, or spreads the clients. */
  readonly servers: readonly string[];
  /** The subject under which the user subscribes to the leader's beacons (NL6). */
  readonly beacons?: string;
  /** Registers a listener for later lists of servers. */
  readonly onServers?: ((listener: (servers: readonly string[]) => void) => void) | undefined;
}

interface Subscribed {
  readonly subject: string;
  readonly handler: (message: Msg) => void;
}

interface Wire {
  readonly server: string;
  readonly connection: NatsConnection;
  readonly subscriptions: Map<Subscribed, Subscription>;
  beacons: number;
  /** Of the last beacon, or of the connection. */
  beaconMs: number;
  isStopping: boolean;
  isLeaving: boolean;
  isReturning: boolean;
}

export class NatsLink {
  readonly #options: LinkOptions;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #onChange: () => void;
  readonly #subscribed = new Set<Subscribed>();
  /** All that are open. Only the current one delivers messages. */
  readonly #wires = new Set<Wire>();
  readonly #triedMs = new Map<string, number>();
  /** NL6: the servers that are being tried. */
  readonly #scouted = new Set<string>();
  #servers: readonly string[];
  #current: Wire | undefined;
  #isClosed = false;

  /** @param onChange `connection` is another one, or none */
  constructor(options: LinkOptions, clock: Clock, logger: Logger, onChange: () => void = () => undefined) {
    this.#options = options;
    this.#clock = clock;
    this.#logger = logger;
    this.#onChange = onChange;
    this.#servers = options.servers;
    options.onServers?.((servers) => {
      this.#servers = servers;
      if (this.#current !== undefined) this.#reconsider(this.#current);
    });
    void this.#connect();
  }

  get connection(): NatsConnection | undefined {
    return this.#current?.connection;
  }

  /** @returns what ends the subscription */
  subscribe(subject: string, handler: Subscribed['handler']): () => void {
    const entry = { subject, handler };
    this.#subscribed.add(entry);
    if (subject === this.#options.beacons) void this.#watchBeacons(entry);
    for (const wire of this.#wires) this.#listen(wire, entry);
    return () => {
      this.#subscribed.delete(entry);
      for (const { subscriptions } of this.#wires) {
        subscriptions.get(entry)?.unsubscribe();
        subscriptions.delete(entry);
      }
    };
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#current = undefined;
    await Promise.allSettled([...this.#wires].map(({ connection }) => connection.close()));
  }

  /**
   * Tries the server that was tried longest ago: a host that is down answers nothing until the timeout, and
   * by then this process would count as dead.
   */
  async #connect(): Promise<void> {
    const { user } = this.#options;
    const triedMs = (server: string): number => this.#triedMs.get(server) ?? Number.NEGATIVE_INFINITY;
    const sinceMs = this.#clock.now();
    const told = new Set<string>();
    while (!this.#isClosed) {
      const server = this.#servers.reduce((oldest, one) => (triedMs(one) < triedMs(oldest) ? one : oldest));
      const waitMs = triedMs(server) + REDIAL_MS + Math.random() * REDIAL_JITTER_MS - this.#clock.now();
      if (waitMs > 0) await sleep(this.#clock, waitMs);
      try {
        if (this.#use(await this.#open(server))) return;
      } catch (thrown) {
        const isUnknown = thrown instanceof AuthorizationError;
        if (isUnknown || thrown instanceof KeyRefusedError)
          this.#triedMs.set(server, this.#clock.now() + REFUSED_MS);
        const error = isUnknown ? `the server refuses the user ${user} or its password` : explain(thrown);
        if (told.has(server + error) || this.#clock.now() - sinceMs < LATE_MS) continue;
        told.add(server + error);
        this.#logger.warn({ user, server, error }, 'cannot connect to NATS; retrying');
      }
    }
  }

  async #open(server: string): Promise<Wire> {
    this.#triedMs.set(server, this.#clock.now());
    const connection = await dial(server, this.#options);
    const wire: Wire = {
      server,
      connection,
      subscriptions: new Map(),
      beacons: 0,
      beaconMs: this.#clock.now(),
      isStopping: false,
      isLeaving: false,
      isReturning: false,
    };
    this.#wires.add(wire);
    void connection.closed().then(() => this.#onClosed(wire));
    void this.#watch(wire);
    for (const entry of this.#subscribed) this.#listen(wire, entry);
    if (this.#isClosed) await connection.close();
    return wire;
  }

  #listen(wire: Wire, entry: Subscribed): void {
    if (wire.connection.isClosed()) return;
    const isBeacon = entry.subject === this.#options.beacons;
    const callback = (error: Error | null, message: Msg): void => {
      if (error !== null) return this.#reportError(error);
      if (isBeacon) {
        wire.beacons++;
        wire.beaconMs = this.#clock.now();
      }
      if (wire === this.#current) entry.handler(message);
    };
    wire.subscriptions.set(entry, wire.connection.subscribe(entry.subject, { callback }));
  }

  async #watch(wire: Wire): Promise<void> {
    for await (const status of wire.connection.status()) {
      if (status.type === 'error') this.#reportError(status.error);
      else if (status.type === 'ldm') {
        wire.isStopping = true;
        this.#reconsider(wire);
      }
    }
  }

  /** @returns false: it has closed meanwhile */
  #use(wire: Wire): boolean {
    if (wire.connection.isClosed()) return false;
    this.#current = wire;
    const warning = natsVersionWarning(wire.connection.info?.version ?? '');
    if (warning !== undefined) this.#logger.warn({ server: wire.server }, warning);
    this.#onChange();
    this.#reconsider(wire);
    return true;
  }

  #reconsider(wire: Wire): void {
    const isOnlyLocal = this.#servers.length === 1 && addressOf(wire.server).host === '127.0.0.1';
    const allowed = isOnlyLocal && this.#options.identity !== undefined ? LOCAL_PINGS_OUT : PINGS_OUT;
    const { heartbeats } = (wire.connection as NatsConnectionImpl).protocol;
    // The client tests for equality.
    heartbeats.maxOut = Math.max(allowed, heartbeats.pendings.length);
    if (!wire.isLeaving) void this.#leave(wire);
    if (!wire.isReturning) void this.#returnFrom(wire);
  }

  #onClosed(wire: Wire): void {
    this.#wires.delete(wire);
    if (wire !== this.#current) return;
    this.#current = undefined;
    // The server that was just lost is tried last; at once if it is the only one.
    if (this.#servers.length > 1) this.#triedMs.set(wire.server, this.#clock.now());
    this.#onChange();
    void this.#connect();
  }

  async #returnFrom(wire: Wire): Promise<void> {
    wire.isReturning = true;
    for (let pauseMs = RETURN_MS; wire === this.#current && wire.server !== this.#servers[0];) {
      await sleep(backgroundClock, pauseMs * (1 + Math.random()));
      const [first = wire.server] = this.#servers;
      const isUp = first !== wire.server && (await this.#move(wire, first, true));
      pauseMs = isUp ? Math.min(LONGEST_RETURN_MS, 2 * pauseMs) : RETURN_MS;
    }
    wire.isReturning = false;
  }

  /**
   * Moves the connection away from a server that is about to stop (NL3), or that the configuration no longer
   * names (NL5).
   */
  async #leave(wire: Wire): Promise<void> {
    const mustLeave = (): boolean => wire.isStopping || !this.#servers.includes(wire.server);
    wire.isLeaving = true;
    // After the first round any server is better than one that stops.
    for (let needsEcho = true; wire === this.#current && mustLeave(); needsEcho = !wire.isStopping) {
      for (const server of this.#servers)
        if (server !== wire.server) await this.#move(wire, server, needsEcho);
      await (wire.isStopping ? sleep(this.#clock, REDIAL_MS) : sleep(backgroundClock, REFUSED_MS));
    }
    wire.isLeaving = false;
  }

  /** NL3. @returns whether the server is up */
  async #move(from: Wire, server: string, needsEcho: boolean): Promise<boolean> {
    const to = from === this.#current ? await this.#open(server).catch(() => undefined) : undefined;
    if (to === undefined) return false;
    const isJoined = await this.#echoes(from, to).catch(() => false);
    const mayMove = !needsEcho || (isJoined && (await this.#keepsBeacons(from, to)));
    if (mayMove) await this.#untilQuiet(from, to);
    if (!mayMove || !this.#replace(from, to)) await to.connection.close();
    return true;
  }

  #replace(from: Wire, to: Wire): boolean {
    if (from !== this.#current || to.isStopping || !this.#use(to)) return false;
    setTimeout(() => void from.connection.close(), LINGER_MS).unref();
    return true;
  }

  /** NL6, for as long as the user subscribes. */
  async #watchBeacons(entry: Subscribed): Promise<void> {
    const leftMs = (): number =>
      SILENCE_MS - (this.#current ? this.#clock.now() - this.#current.beaconMs : 0);
    const isWatching = (): boolean => !this.#isClosed && this.#subscribed.has(entry);
    await sleep(backgroundClock, SILENCE_MS);
    let earlierMs = Number.NEGATIVE_INFINITY;
    while (isWatching()) {
      // Timers run before sockets are read.
      if (leftMs() <= 0) await turn();
      const from = this.#current;
      if (from === undefined || leftMs() > 0) {
        await sleep(backgroundClock, leftMs());
        continue;
      }
      const { beacons } = from;
      const isNeeded = (): boolean => isWatching() && from === this.#current && from.beacons === beacons;
      for (const server of this.#servers)
        if (server !== from.server && !this.#scouted.has(server)) void this.#scout(from, server, isNeeded);
      const nowMs = this.#clock.now();
      await sleep(backgroundClock, Math.max(SILENCE_MS, earlierMs + 2 * SEARCH_MS - nowMs));
      earlierMs = nowMs;
    }
  }

  /** The connection stays while the cluster has no leader, so that costs one handshake. */
  async #scout(from: Wire, server: string, isNeeded: () => boolean): Promise<void> {
    this.#scouted.add(server);
    const to = await this.#open(server).catch(() => undefined);
    if (to !== undefined) {
      while (isNeeded() && !to.connection.isClosed() && to.beacons < BEACONS_TO_MOVE)
        await sleep(backgroundClock, SCOUT_POLL_MS);
      if (isNeeded() && this.#replace(from, to))
        this.#logger.warn(
          { from: from.server, to: server },
          'the NATS server has no route to the leader; using another',
        );
      else void to.connection.close();
    }
    this.#scouted.delete(server);
  }

  /** False if the leader's beacons arrive on the present connection, but not on the new one (NL6). */
  async #keepsBeacons(from: Wire, to: Wire): Promise<boolean> {
    if (from.beacons === 0) return true;
    const { beacons } = from;
    await holdsWithin(this.#clock, () => to.beacons > 0, { everyMs: SCOUT_POLL_MS, timeoutMs: SILENCE_MS });
    return to.beacons > 0 || from.beacons === beacons;
  }

  /** NL4. Servers tell each other of subscriptions in order, so the earlier ones are known too. */
  async #echoes(from: Wire, to: Wire): Promise<boolean> {
    const subject = createInbox(inboxOf(this.#options));
    const echo = to.connection.subscribe(subject, { max: 1, callback: () => undefined });
    for (let sent = 0; sent < ECHOES && echo.getReceived() === 0; sent++) {
      from.connection.publish(subject);
      await sleep(this.#clock, ECHO_MS);
    }
    return echo.getReceived() > 0;
  }

  async #untilQuiet(from: Wire, to: Wire): Promise<void> {
    const count = (): number => {
      const { inMsgs, outMsgs } = from.connection.stats();
      return inMsgs + outMsgs + to.connection.stats().inMsgs;
    };
    const endMs = this.#clock.now() + QUIET_WAIT_MS;
    while (this.#clock.now() < endMs) {
      const before = count();
      await sleep(this.#clock, QUIET_MS);
      // Timers run before sockets are read.
      await turn();
      if (count() === before) return;
    }
  }

  #reportError(error: Error): void {
    if (error instanceof PermissionViolationError)
      this.#logger.error(
        { operation: error.operation, subject: error.subject },
        'NATS denied permission for a subject',
      );
    else this.#logger.warn({ error: explain(error) }, 'NATS error');
  }
}
