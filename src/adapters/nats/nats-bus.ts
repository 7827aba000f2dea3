/**
 * The bus over core NATS.
 *
 *   NB1  nothing is buffered while the connection is down: such a message is lost, and counted;
 *   NB2  a handler that throws loses its message, not the connection.
 */
import {
  createInbox,
  type Msg,
  type NatsConnection,
  NoRespondersError,
  RequestError,
  TimeoutError,
} from 'nats';
import { assert } from '../../lib/assert.ts';
import { BatonError, explain } from '../../lib/errors.ts';
import type { Bus, BusStatus, BusSubscription } from '../../ports/bus.ts';
import type { Clock, Logger } from '../../ports/system.ts';
import { versionedBus } from '../versioned-bus/versioned-bus.ts';
import { inboxOf } from './dial.ts';
import { NatsLink, type LinkOptions } from './link.ts';

/** Advisories are only hints, and probes replace them while their server hangs. */
const ADVISORY_PING_MS = 2_000;

export interface NatsBusOptions extends LinkOptions {
  /** Grants disconnect advisories. */
  readonly system: { readonly user: string; readonly password: string } | undefined;
}

/** Down at first; connects by itself, and keeps trying. */
export function natsBus(options: NatsBusOptions, clock: Clock, logger: Logger): Bus {
  return versionedBus(new NatsBus(options, clock, logger), clock, logger);
}

class NatsBus implements Bus {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #listeners = new Set<(status: BusStatus) => void>();
  readonly #peerListeners = new Set<(user: string) => void>();
  readonly #link: NatsLink;
  readonly #inbox: string;
  readonly #advisories: NatsLink | undefined;
  #status: BusStatus;
  #lost = 0;

  constructor(options: NatsBusOptions, clock: Clock, logger: Logger) {
    this.#clock = clock;
    this.#logger = logger;
    this.#inbox = inboxOf(options);
    this.#status = { up: false, upSinceMs: clock.now(), server: '' };
    this.#link = new NatsLink(options, clock, logger, () => this.#onChange());
    const { system, name } = options;
    if (system === undefined) return;
    const login = { ...system, name: `${name} advisories`, pingMs: ADVISORY_PING_MS };
    this.#advisories = new NatsLink({ ...options, ...login }, clock, logger);
    this.#advisories.subscribe('$SYS.ACCOUNT.*.DISCONNECT', (message) => {
      const advisory: unknown = message.json();
      const user = (advisory as { client?: { user?: string } } | undefined)?.client?.user;
      if (user !== undefined) for (const listener of this.#peerListeners) listener(user);
    });
  }

  #onChange(): void {
    const { connection } = this.#link;
    const up = connection !== undefined;
    this.#status = {
      up,
      upSinceMs: up ? this.#clock.now() : this.#status.upSinceMs,
      server: connection?.info?.server_id ?? '',
    };
    this.#logger.info(
      { up, lost: this.#lost, server: connection?.getServer() },
      up ? 'connected to NATS' : 'disconnected from NATS',
    );
    for (const listener of this.#listeners) listener(this.#status);
  }

  publish(subject: string, payload: Uint8Array, reply = ''): void {
    assert(isPublishable(subject), `not a subject to publish to: ${subject}`);
    const { connection } = this.#link;
    if (connection === undefined) {
      this.#lost++;
      return;
    }
    try {
      connection.publish(subject, payload, reply === '' ? undefined : { reply });
    } catch (error) {
      this.#lost++;
      this.#logger.warn({ subject, error: explain(error) }, 'cannot publish to NATS');
    }
  }

  subscribe(subject: string, handler: Parameters<Bus['subscribe']>[1]): BusSubscription {
    const unsubscribe = this.#link.subscribe(subject, (message) => {
      try {
        handler({ subject: message.subject, payload: message.data, reply: replyTo(message.reply) });
      } catch (thrown) {
        this.#logger.error({ err: thrown, subject: message.subject }, 'a message handler failed');
      }
    });
    return { unsubscribe };
  }

  async request(
    subject: string,
    payload: Uint8Array,
    timeoutMs: number,
    responder?: string,
  ): ReturnType<Bus['request']> {
    const { connection } = this.#link;
    if (connection === undefined) throw new BatonError('disconnected', 'not connected to NATS');
    try {
      const message = await (responder === undefined
        ? connection.request(subject, payload, { timeout: timeoutMs })
        : this.#requestFrom(connection, responder, { subject, payload, timeoutMs }));
      return { subject: message.subject, payload: message.data, reply: '' };
    } catch (cause) {
      const inner = cause instanceof RequestError ? cause.cause : undefined;
      if (cause instanceof NoRespondersError || inner instanceof NoRespondersError) {
        throw new BatonError('no-responders', `no subscribers on ${subject}`);
      }
      if (cause instanceof TimeoutError || inner instanceof TimeoutError) {
        throw new BatonError('timeout', `no response on ${subject} in ${timeoutMs} ms`);
      }
      throw new BatonError('disconnected', `request on ${subject} failed`, { cause });
    }
  }

  #requestFrom(
    connection: NatsConnection,
    responder: string,
    { subject, payload, timeoutMs }: { subject: string; payload: Uint8Array; timeoutMs: number },
  ): Promise<Msg> {
    const reply = createInbox(`${this.#inbox}.from.${responder}`);
    return new Promise((resolve, reject) => {
      // The client never settles such a request if its connection closes.
      const timer = this.#clock.after(timeoutMs, () => reject(new TimeoutError()));
      void connection
        .request(subject, payload, { timeout: timeoutMs, noMux: true, reply })
        .then(resolve, reject)
        .finally(() => timer.cancel());
    });
  }

  async flush(): Promise<void> {
    const { connection } = this.#link;
    // The client never settles a flush whose connection has closed.
    if (connection !== undefined) await Promise.race([connection.flush(), connection.closed()]);
  }

  status(): BusStatus {
    return this.#status;
  }

  onStatus(handler: (status: BusStatus) => void): BusSubscription {
    this.#listeners.add(handler);
    return { unsubscribe: () => this.#listeners.delete(handler) };
  }

  onPeerDisconnect(handler: (user: string) => void): BusSubscription {
    this.#peerListeners.add(handler);
    return { unsubscribe: () => this.#peerListeners.delete(handler) };
  }

  async close(): Promise<void> {
    this.#listeners.clear();
    this.#peerListeners.clear();
    await Promise.allSettled([this.#link.close(), this.#advisories?.close()]);
  }
}

function isPublishable(subject: string): boolean {
  return !/[*> \r\n]/.test(subject);
}

/** Empty when the reply subject is not one to publish to. */
function replyTo(subject = ''): string {
  return isPublishable(subject) ? subject : '';
}
