/**
 * The connection to the queue's servers. Unlike the bus it is opened on demand, so a cluster that queues
 * nothing neither connects nor loads the JetStream client, and one with an older nats.conf does not fill the
 * server's log with failed logins.
 */
import type { JetStreamClient, JetStreamManager } from '@nats-io/jetstream';
import { AuthorizationError, type NatsConnection, type NatsConnectionImpl } from 'nats';
import { BatonError, explain, isBatonError } from '../../lib/errors.ts';
import { limits } from '../../lib/limits.ts';
import { DURABLE_NATS } from '../../lib/nats/nats-version.ts';
import { unsent } from '../../lib/unsent.ts';
import { dial, inboxOf } from '../nats/dial.ts';
import type { LinkOptions } from '../nats/link.ts';
import { NO_LEADER, REQUEST_TIMEOUT_MS, Requests } from './requests.ts';

const PING_MS = 1_000;
/** A failure to connect is reported again for this long, without a new attempt. */
const REDIAL_MS = { unavailable: 250, unsupported: 5_000 } as const;
/**
 * A server whose requests fail for this long may be cut off from the others. An election in JetStream takes
 * up to 8 s.
 */
const LEAVE_MS = 10_000;
/** The first version whose compare-and-set over several subjects the contract test has passed on. */
const MIN_VERSION = { major: 2, minor: 12 } as const;
const HEADER_BYTES = 8_192;
const MANUAL = 'see docs/operate/repairs.md#the-queue';

export interface Session {
  readonly server: string;
  readonly connection: NatsConnection;
  readonly client: JetStreamClient;
  readonly manager: JetStreamManager;
  readonly requests: Requests;
}

export class QueueConnection {
  readonly #options: LinkOptions;
  #servers: readonly string[];
  #opening: Promise<Session> | undefined;
  #session: Session | undefined;
  /** Index of the server to try first. */
  #first = 0;
  #failingSinceMs: number | undefined;
  #isClosed = false;

  constructor(options: LinkOptions) {
    this.#options = options;
    this.#servers = options.servers;
    options.onServers?.((servers) => {
      this.#servers = servers;
      this.#first = 0;
    });
  }

  get serverCount(): number {
    return this.#servers.length;
  }

  /** @throws BatonError `unsupported` or `unavailable` */
  async use<T>(work: (session: Session) => Promise<T>): Promise<T> {
    if (this.#isClosed) throw unsent('failed', 'the connection to the queue is closed');
    if (this.#session && !this.#servers.includes(this.#session.server)) this.#retire(this.#session);
    const session = this.#session ?? (await (this.#opening ??= this.#open()));
    try {
      const result = await work(session);
      this.#failingSinceMs = undefined;
      return result;
    } catch (cause) {
      this.#failingSinceMs ??= performance.now();
      if (performance.now() - this.#failingSinceMs > LEAVE_MS) this.#leave(session);
      throw failure(cause);
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#session?.connection.close();
  }

  async #open(): Promise<Session> {
    const servers = this.#servers;
    const errors: unknown[] = [];
    while (errors.length < servers.length) {
      const server = servers[this.#first % servers.length] ?? '';
      this.#first = (this.#first + 1) % servers.length;
      try {
        const session = await connectTo(server, this.#options);
        if (this.#isClosed) await session.connection.close();
        this.#session = session;
        this.#failingSinceMs = undefined;
        void this.#watch(session);
        return session;
      } catch (error) {
        errors.push(error);
      }
    }
    const refusal = errors.find((error) => isBatonError(error, 'unsupported'));
    const code = refusal === undefined ? 'unavailable' : 'unsupported';
    setTimeout(() => (this.#opening = undefined), REDIAL_MS[code]).unref();
    throw (
      refusal ??
      unsent(
        'failed',
        `cannot connect to the queue's NATS servers: ${explain(errors[0])}`,
        `check that they run; ${MANUAL}`,
      )
    );
  }

  async #watch(session: Session): Promise<void> {
    for await (const { type } of session.connection.status())
      if (type === 'staleConnection' || type === 'ldm') this.#leave(session);
    this.#leave(session);
  }

  /** Requests that were sent still get their replies. */
  #retire(session: Session): void {
    this.#session = undefined;
    this.#opening = undefined;
    setTimeout(() => closeAtOnce(session), 2 * REQUEST_TIMEOUT_MS).unref();
  }

  #leave(session: Session): void {
    if (session !== this.#session) return;
    this.#session = undefined;
    this.#opening = undefined;
    closeAtOnce(session);
  }
}

/** `close` would first wait up to 2 s for unsent data, which a server that hangs never reads. */
function closeAtOnce({ connection }: Session): void {
  (connection as NatsConnectionImpl).protocol.transport.disconnect();
}

async function connectTo(server: string, options: LinkOptions): Promise<Session> {
  const connection = await dial(server, { ...options, pingMs: PING_MS }).catch((error: unknown) => {
    if (!(error instanceof AuthorizationError)) throw error;
    throw unsupported(
      `the NATS server rejects the queue's user ${options.user}`,
      'add the jetstream block and the account QUEUE of deploy/nats.conf, and restart NATS (a local cluster: run baton up)',
    );
  });
  const problem = problemOf(connection);
  if (problem !== undefined) {
    await connection.close();
    throw problem;
  }
  const { jetstream, jetstreamManager } = await import('@nats-io/jetstream');
  const settings = { timeout: REQUEST_TIMEOUT_MS, checkAPI: false };
  const manager = await jetstreamManager(connection, settings);
  const requests = new Requests(connection, inboxOf(options));
  return { server, connection, client: jetstream(connection, settings), manager, requests };
}

function problemOf({ info }: NatsConnection): BatonError | undefined {
  const { version = '0', jetstream, max_payload: maxPayload = 0 } = info ?? {};
  const [major = 0, minor = 0] = version.split('.').map(Number);
  if (major < MIN_VERSION.major || (major === MIN_VERSION.major && minor < MIN_VERSION.minor))
    return unsupported(
      `nats-server ${version} is too old for the queue`,
      `install ${DURABLE_NATS.join('.')} or later, and restart NATS`,
    );
  if (jetstream !== true)
    return unsupported(
      'the NATS server runs without JetStream',
      'add the jetstream block of deploy/nats.conf, and restart NATS',
    );
  if (maxPayload < limits.callRecordBytes + HEADER_BYTES)
    return unsupported(
      `the NATS server's max_payload of ${maxPayload} bytes is too low for the queue`,
      'set max_payload: 4MB',
    );
  return undefined;
}

function unsupported(reason: string, fix: string): BatonError {
  return new BatonError('unsupported', reason, { hint: `${fix}; ${MANUAL}` });
}

/** JetStream's error codes (https://github.com/nats-io/nats-server/blob/main/server/errors.json). */
export const CODES = {
  accountFull: 10_002,
  noPeers: 10_005,
  consumerNotFound: 10_014,
  serverFull: 10_023,
  messageNotFound: 10_037,
  notEnabledForAccount: 10_039,
  sequenceNotFound: 10_043,
  deleteFailed: 10_057,
  streamExists: 10_058,
  streamNotFound: 10_059,
  wrongLastSequence: 10_071,
  storeFailed: 10_077,
  secondConsumer: 10_099,
  overlappingConsumer: 10_100,
  writeInFlight: 10_164,
} as const;

export function codeOf(error: unknown): unknown {
  return error instanceof Error && 'code' in error ? error.code : undefined;
}

export function failure(cause: unknown): BatonError {
  if (isBatonError(cause)) return cause;
  const inner = cause instanceof Error ? cause.cause : undefined;
  if (codeOf(inner ?? cause) === CODES.notEnabledForAccount)
    return unsupported(
      "the account of the queue's NATS user has no JetStream",
      'set jetstream: enabled in that account',
    );
  // The client reports every request without a responder as "jetstream is not enabled".
  const isUnanswered = cause instanceof Error && cause.name === 'JetStreamNotEnabled';
  return new BatonError(
    'unavailable',
    `the queue is unavailable: ${isUnanswered ? NO_LEADER : explain(cause)}`,
    {
      hint: `it needs a majority of its NATS servers, with room on their disks; ${MANUAL}`,
    },
  );
}
