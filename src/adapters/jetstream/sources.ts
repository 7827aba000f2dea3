/** Durable pull consumers on the user's NATS servers. A source has one connection while it is in use. */
import { readFile } from 'node:fs/promises';
import { isIP } from 'node:net';
import type { JetStreamManager } from '@nats-io/jetstream';
import { connect, credsAuthenticator, type NatsConnection, type TlsOptions } from 'nats';
import { BatonError, explain } from '../../lib/errors.ts';
import type {
  Consuming,
  MessageSources,
  SourceConsumer,
  SourceMessage,
  SourceReader,
} from '../../ports/message-sources.ts';
import { certificatesIn, readKeyPair, readPem } from '../../tls/files.ts';
import { addressOf, probe } from '../nats/dial.ts';
import { codeOf, CODES } from './connection.ts';
import { LeftMessages } from './left-messages.ts';
import { HEARTBEAT_MS, Pulling } from './pulling.ts';
import { demandDelivery, ensureConsumer, keepsAcknowledged, positionOf } from './source-consumer.ts';

const TIMEOUT_MS = 3_000;

export interface SourceLogin {
  readonly servers: readonly string[];
  readonly user?: string | undefined;
  readonly password?: string | undefined;
  readonly token?: string | undefined;
  readonly credentials?: string | undefined;
  readonly tls?:
    | ({ readonly [Key in 'ca' | 'cert' | 'key']?: string | undefined } & {
        readonly handshakeFirst?: boolean | undefined;
      })
    | undefined;
}

export interface SourcesOptions {
  /** Begins the names of consumers and connections. */
  readonly prefix: string;
  /** The server deletes a consumer soon after its last use. */
  readonly isTemporary: boolean;
}

interface Shared {
  readonly connection: Promise<NatsConnection>;
  users: number;
}

export class NatsSources implements MessageSources {
  readonly names: readonly string[];
  readonly #logins: ReadonlyMap<string, SourceLogin>;
  readonly #options: SourcesOptions;
  readonly #shared = new Map<string, Shared>();

  constructor(logins: Readonly<Record<string, SourceLogin>>, options: SourcesOptions) {
    this.names = Object.keys(logins);
    this.#logins = new Map(Object.entries(logins));
    this.#options = options;
  }

  checkFiles(source: string): void {
    const { credentials, tls: { ca, cert, key } = {} } = this.#logins.get(source) ?? {};
    const path = `sources.${source}`;
    if (credentials !== undefined && !canSign(readPem(credentials, `${path}.credentials`)))
      throw new Error(`${credentials} has no valid NATS credentials`);
    if (ca !== undefined && certificatesIn(readPem(ca, `${path}.tls.ca`)).length === 0)
      throw new Error(`${ca} has no valid certificate`);
    if (cert !== undefined && key !== undefined) readKeyPair({ cert, key }, `${path}.tls`);
  }

  async consume(consumer: SourceConsumer, reader: SourceReader): Promise<Consuming> {
    const { connection, manager, release } = await this.#acquire(consumer.source);
    const name = this.#nameOf(consumer);
    try {
      const info = await ensureConsumer(manager, { ...consumer, name }, reader, this.#options.isTemporary);
      await reader.onConsumer(positionOf(info));
      await demandDelivery(manager, consumer, info);
      const left = new LeftMessages(manager, info);
      const outlivesAck = (): Promise<boolean> => keepsAcknowledged(manager, consumer.stream);
      const unacknowledged: SourceMessage['unacknowledged'] = async () => {
        const { num_ack_pending: count, delivered } = await manager.consumers.info(consumer.stream, name);
        return { count: count - left.count, lastSeq: delivered.stream_seq };
      };
      const pulling = new Pulling(connection, info, (message) => {
        const leave = async (): Promise<void> => message.delay(await left.add(message.seq));
        reader.onMessage({ ...message, outlivesAck, unacknowledged, leave });
      });
      return {
        ended: pulling.ended.finally(() => left.stop()).finally(release),
        left: () => left.count,
        position: async () => positionOf(await manager.consumers.info(consumer.stream, name)),
        stop: () => pulling.stop(),
      };
    } catch (error) {
      release();
      throw explained(error, consumer);
    }
  }

  async forget(consumer: SourceConsumer): Promise<void> {
    const { manager, release } = await this.#acquire(consumer.source);
    try {
      await manager.consumers.delete(consumer.stream, this.#nameOf(consumer));
    } catch (error) {
      if (codeOf(error) !== CODES.consumerNotFound && codeOf(error) !== CODES.streamNotFound) throw error;
    } finally {
      release();
    }
  }

  #nameOf({ name }: SourceConsumer): string {
    return `${this.#options.prefix}-${name}`;
  }

  async #acquire(
    source: string,
  ): Promise<{ connection: NatsConnection; manager: JetStreamManager; release: () => void }> {
    const login = this.#logins.get(source);
    if (login === undefined) throw new Error(`the leader's configuration has no source ${source}`);
    const shared = this.#shared.get(source) ?? this.#share(source, login);
    shared.users++;
    const connection = await shared.connection;
    const release = (): void => {
      if (--shared.users > 0) return;
      this.#unshare(source, shared);
      void connection.close();
    };
    const { jetstreamManager } = await import('@nats-io/jetstream');
    const manager = await jetstreamManager(connection, { timeout: TIMEOUT_MS, checkAPI: false });
    return { connection, manager, release };
  }

  #share(source: string, login: SourceLogin): Shared {
    const shared = { connection: connectToAny(login, this.#options.prefix), users: 0 };
    this.#shared.set(source, shared);
    const unshare = (): void => this.#unshare(source, shared);
    shared.connection.then((connection) => connection.closed()).then(unshare, unshare);
    return shared;
  }

  #unshare(source: string, shared: Shared): void {
    if (this.#shared.get(source) === shared) this.#shared.delete(source);
  }
}

async function connectToAny(login: SourceLogin, name: string): Promise<NatsConnection> {
  const problems: string[] = [];
  for (const server of login.servers) {
    try {
      return await connectTo(server, login, name);
    } catch (error) {
      problems.push(`${server}: ${explain(error)}`);
    }
  }
  throw new Error(`cannot connect to ${problems.join('; ')}`);
}

/** Files are read at each connection, so renewed credentials need no restart. */
async function connectTo(server: string, login: SourceLogin, name: string): Promise<NatsConnection> {
  const { user, password, token, credentials, tls } = login;
  const address = addressOf(server);
  const { host } = address;
  const handshakeFirst = tls?.handshakeFirst === true;
  // Such a server sends no greeting before the handshake.
  if (!handshakeFirst)
    await probe(address, 'any').catch((error: unknown) => {
      if (!explain(error).startsWith('no response')) throw error;
      throw new Error(`${explain(error)}; if the server has handshake_first, set tls.handshakeFirst`);
    });
  // As in dial.ts: the client ignores the scheme, and would check the certificate of an address against
  // "localhost".
  const secure = {
    host,
    servername: isIP(host) === 0 ? host : '',
    caFile: tls?.ca,
    certFile: tls?.cert,
    keyFile: tls?.key,
    handshakeFirst,
  };
  return connect({
    servers: server,
    name,
    reconnect: false,
    timeout: TIMEOUT_MS,
    pingInterval: HEARTBEAT_MS,
    maxPingOut: 2,
    noAsyncTraces: true,
    ...(user !== undefined && { user, pass: password ?? '' }),
    ...(token !== undefined && { token }),
    ...(credentials !== undefined && { authenticator: credsAuthenticator(await readFile(credentials)) }),
    ...((tls !== undefined || server.startsWith('tls:')) && { tls: secure as TlsOptions, resolve: false }),
  });
}

function canSign(credentials: string): boolean {
  try {
    // This authenticator is synchronous, although its type allows a promise.
    void credsAuthenticator(Buffer.from(credentials))();
    return true;
  } catch {
    return false;
  }
}

function explained(error: unknown, { stream }: SourceConsumer): unknown {
  if (codeOf(error) === CODES.streamNotFound)
    return new BatonError('not-found', `the source has no stream ${stream}`);
  if (codeOf(error) === CODES.secondConsumer || codeOf(error) === CODES.overlappingConsumer)
    return new BatonError('conflict', `another consumer reads these messages of the work queue ${stream}`, {
      hint: `nats consumer ls ${stream} names it; if it belongs to a cluster that is gone, run nats consumer rm ${stream} NAME`,
    });
  const isUnanswered = error instanceof Error && error.name === 'JetStreamNotEnabled';
  return isUnanswered ? new Error('JetStream is not available to the source’s user') : error;
}
