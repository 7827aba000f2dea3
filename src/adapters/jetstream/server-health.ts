/**
 * Asks all NATS servers whether they can still store. It connects when it is first used, so only a leader
 * does.
 */
import type { NatsConnection } from 'nats';
import type { HealthRound } from '../../core/calls/queue-handover.ts';
import { explain } from '../../lib/errors.ts';
import {
  HEALTH_SUBJECT,
  storageFaultOf,
  type HealthReply,
  type StorageFault,
} from '../../lib/nats/jetstream-health.ts';
import type { ServerHealth } from '../../ports/queue-servers.ts';
import type { Logger } from '../../ports/system.ts';
import { dial } from '../nats/dial.ts';
import type { LinkOptions } from '../nats/link.ts';

const SURVEY_MS = 1_000;
const PING_MS = 3_000;
/** A nats.conf may deny the request, and then the server logs each attempt. */
const DENIED_MS = 600_000;

interface TimedReply {
  readonly reply: HealthReply;
  readonly afterMs: number;
}

export class JetStreamHealth implements ServerHealth {
  readonly #options: LinkOptions;
  readonly #logger: Logger;
  #servers: readonly string[];
  #connection: NatsConnection | undefined;
  #connecting: Promise<NatsConnection> | undefined;
  #dials = 0;
  #deniedUntilMs = 0;

  /** @param options the login of the system user */
  constructor(options: LinkOptions, logger: Logger) {
    this.#options = options;
    this.#logger = logger;
    this.#servers = options.servers;
    options.onServers?.((servers) => void (this.#servers = servers));
  }

  async faults(): Promise<readonly StorageFault[]> {
    return (await this.#survey()).flatMap(({ reply }) => storageFaultOf(reply) ?? []);
  }

  async round(): Promise<HealthRound> {
    const sound = (await this.#survey()).filter(({ reply }) => storageFaultOf(reply) === undefined);
    const responseMs = new Map(sound.map(({ reply, afterMs }) => [reply.server.name, afterMs]));
    return { through: this.#connection?.info?.server_name ?? '', responseMs };
  }

  async #survey(): Promise<TimedReply[]> {
    if (performance.now() < this.#deniedUntilMs) return [];
    const timed: TimedReply[] = [];
    try {
      const connection = await (this.#connecting ??= this.#connect().finally(
        () => (this.#connecting = undefined),
      ));
      const sentMs = performance.now();
      const replies = await connection.requestMany(HEALTH_SUBJECT, '{"details":true}', {
        maxWait: SURVEY_MS,
      });
      for await (const reply of replies)
        timed.push({ reply: reply.json(), afterMs: performance.now() - sentMs });
    } catch (error) {
      if (/permissions violation/i.test(explain(error))) this.#onDenied();
    }
    return timed;
  }

  async close(): Promise<void> {
    await this.#connection?.close();
  }

  async #connect(): Promise<NatsConnection> {
    if (this.#connection?.isClosed() === false) return this.#connection;
    const server = this.#servers[this.#dials++ % this.#servers.length] ?? '';
    return (this.#connection = await dial(server, { pingMs: PING_MS, ...this.#options }));
  }

  #onDenied(): void {
    if (this.#deniedUntilMs === 0)
      this.#logger.info(
        { subject: HEALTH_SUBJECT },
        'baton status can name a NATS server with a full disk once nats.conf permits this subject',
      );
    this.#deniedUntilMs = performance.now() + DENIED_MS;
  }
}
