/**
 * Pulls the messages of a durable consumer, with one request at a time
 * (https://github.com/nats-io/nats-architecture-and-design/blob/main/adr/ADR-13.md). The client's own
 * `consume` ignores the consumer's limits, and stalls without a reason at a limit or at a message that is
 * larger than its request.
 */
import type { ConsumerInfo } from '@nats-io/jetstream';
import { createInbox, type Msg, type MsgImpl, type NatsConnection, type Subscription } from 'nats';
import { limits } from '../../lib/limits.ts';
import type { SourceMessage } from '../../ports/message-sources.ts';

export const HEARTBEAT_MS = 2_000;
export const NS_PER_MS = 1_000_000;
const MISSED_HEARTBEATS = 2;
const EXPIRES_MS = { least: 1_000, most: 30_000 } as const;
const PULL_MESSAGES = 1_000;
/**
 * The server disconnects a client for which more than `max_pending` (64 MiB) waits, and triggers share a
 * connection.
 */
const PULL_BYTES = 8_388_608;
const STATUS = { heartbeat: 100, expired: 408, noResponders: 503 } as const;
const SILENT = 'the consumer does not respond';

export interface PulledMessage extends Omit<SourceMessage, 'outlivesAck' | 'leave' | 'unacknowledged'> {
  /** Asks for its next delivery after this time. */
  delay(ms: number): void;
}

export class Pulling {
  /** Resolves with the reason. */
  readonly ended: Promise<Error>;
  readonly #connection: NatsConnection;
  readonly #consumer: ConsumerInfo;
  readonly #onMessage: (message: PulledMessage) => void;
  readonly #inbox = createInbox();
  readonly #subscription: Subscription;
  /** The present request, and how much it may still deliver. */
  #request = { number: 0, messages: 0, bytes: 0, hasDelivered: false };
  /** The consumer's number of the last delivery. Deliveries are numbered without gaps, also repeated ones. */
  #delivery = Number.NEGATIVE_INFINITY;
  #silentIntervals = 0;
  #reason: Error | undefined;

  constructor(
    connection: NatsConnection,
    consumer: ConsumerInfo,
    onMessage: (message: PulledMessage) => void,
  ) {
    this.#connection = connection;
    this.#consumer = consumer;
    this.#onMessage = onMessage;
    this.#subscription = connection.subscribe(`${this.#inbox}.*`, {
      callback: (error, message) => (error === null ? this.#receive(message) : this.stop(error)),
    });
    const watch = setInterval(() => {
      if (++this.#silentIntervals > MISSED_HEARTBEATS) this.stop(new Error(SILENT));
    }, HEARTBEAT_MS);
    this.ended = this.#subscription.closed.then((error) => {
      clearInterval(watch);
      return this.#reason ?? error ?? new Error('the connection closed');
    });
    this.#pull();
  }

  stop(reason?: Error): void {
    this.#reason ??= reason;
    this.#subscription.unsubscribe();
  }

  /** @param isOversized the next message does not fit into any request with a limit of bytes */
  #pull(isOversized = false): void {
    const { stream_name: stream, name, config } = this.#consumer;
    const messages = isOversized ? 1 : Math.min(PULL_MESSAGES, config.max_batch || Infinity);
    const bytes = isOversized ? Infinity : Math.min(PULL_BYTES, config.max_bytes || Infinity);
    const allowedMs = Math.floor((config.max_expires || Infinity) / NS_PER_MS);
    const expiresMs = Math.max(EXPIRES_MS.least, Math.min(EXPIRES_MS.most, allowedMs));
    const number = this.#request.number + 1;
    this.#request = { number, messages, bytes, hasDelivered: false };
    const request = JSON.stringify({
      batch: messages,
      ...(!isOversized && { max_bytes: bytes }),
      expires: expiresMs * NS_PER_MS,
      idle_heartbeat: Math.min(HEARTBEAT_MS, Math.floor(expiresMs / 2)) * NS_PER_MS,
    });
    const reply = `${this.#inbox}.${number}`;
    ifConnected(() =>
      this.#connection.publish(`$JS.API.CONSUMER.MSG.NEXT.${stream}.${name}`, request, { reply }),
    );
  }

  #receive(message: Msg): void {
    this.#silentIntervals = 0;
    // A stored message may look like a status, but only it has a subject for its acknowledgement.
    if (!message.reply?.startsWith('$JS.ACK.')) return this.#onStatus(message);
    const request = this.#request;
    request.hasDelivered = true;
    request.messages--;
    request.bytes -= (message as MsgImpl).size();
    if (request.messages <= 0 || request.bytes <= 0) this.#pull();
    const { delivery, ...pulled } = messageOf(message as MsgImpl);
    const followsGap = delivery !== this.#delivery + 1;
    this.#delivery = delivery;
    this.#onMessage({ followsGap, ...pulled });
  }

  #onStatus({ subject, headers }: Msg): void {
    const { code = 0, description = '' } = headers ?? {};
    if (subject !== `${this.#inbox}.${this.#request.number}` || code === STATUS.heartbeat) return;
    if (code === STATUS.expired || description === 'Batch Completed') this.#pull();
    else if (description === 'Message Size Exceeds MaxBytes') this.#pull(!this.#request.hasDelivered);
    else if (code === STATUS.noResponders) this.stop(new Error(SILENT));
    else if (description === 'Consumer Deleted') this.stop(new Error('its consumer was deleted'));
    else this.stop(new Error(`the source delivers no messages to ${this.#consumer.name}: ${description}`));
  }
}

/** After the connection has closed, the source delivers the unacknowledged messages again. */
function ifConnected(send: () => unknown): void {
  try {
    send();
  } catch {
    // `ended` reports it.
  }
}

function messageOf(message: MsgImpl): Omit<PulledMessage, 'followsGap'> & { readonly delivery: number } {
  // $JS.ACK.[<domain>.<account>.]<stream>.<consumer>.<deliveries>.<stream seq>.<consumer
  // seq>.<time>.<pending>
  const tokens = message.reply.split('.');
  const [seq, delivery, time] = tokens.slice(tokens.length === 9 ? 5 : 7);
  return {
    subject: message.subject,
    seq: Number(seq),
    delivery: Number(delivery),
    // Rounded to a double, as in the ids of the calls that are already stored.
    timestamp: String(Number(time)),
    headers: headersOf(message),
    body: message.data,
    ack: () => ifConnected(() => message.respond('+ACK')),
    extend: () => ifConnected(() => message.respond('+WPI')),
    delay: (ms) => ifConnected(() => message.respond(`-NAK ${JSON.stringify({ delay: ms * NS_PER_MS })}`)),
  };
}

/**
 * NATS stores any bytes as headers. The client's decoder throws at a space in a name, and takes quadratic
 * time.
 */
function headersOf({ _rdata: bytes, _msg: { hdr: length } }: MsgImpl): SourceMessage['headers'] {
  const headers: (readonly [string, string])[] = [];
  const text = length > 0 ? Buffer.from(bytes.buffer, bytes.byteOffset, length).toString() : '';
  for (const line of text.split('\r\n', 1 + limits.sourceHeaders).slice(1)) {
    const colon = line.indexOf(':');
    if (colon > 0) headers.push([line.slice(0, colon), line.slice(colon + 1).trim()]);
  }
  return headers;
}
