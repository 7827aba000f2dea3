/** The call store as one JetStream stream: a key is a subject, and `meta` a header. */
import { headers, type MsgHdrs } from 'nats';
import { BatonError, explain } from '../../lib/errors.ts';
import type {
  CallStore,
  Follower,
  RecordHead,
  RecordWrite,
  StoredRecord,
  StoreInfo,
  WriteResult,
} from '../../ports/call-store.ts';
import type { Logger } from '../../ports/system.ts';
import type { LinkOptions } from '../nats/link.ts';
import { codeOf, CODES, QueueConnection, REQUEST_TIMEOUT_MS } from './connection.ts';
import { Following } from './following.ts';
import { IDENTITY_KEY, QueueStream, type StreamSettings } from './stream.ts';

const META_HEADER = 'Baton-Meta';
/** The server disconnects a client for which more than `max_pending` (64 MB) waits, and a body of 1 MiB arrives as 1.4 MB. */
const MAX_READS = 32;

export class JetStreamCallStore implements CallStore {
  readonly #connection: QueueConnection;
  readonly #stream: QueueStream;
  readonly #waitingReads = new Set<() => void>();
  #reads = 0;

  constructor(link: LinkOptions, settings: StreamSettings, logger: Logger) {
    this.#connection = new QueueConnection(link);
    this.#stream = new QueueStream(settings, link.servers.length, logger);
  }

  async info(): Promise<StoreInfo> {
    const { config, state } = await this.#connection.use((session) => this.#stream.info(session));
    const identity = config.metadata?.[IDENTITY_KEY];
    if (identity === undefined)
      throw new BatonError('unsupported', `the stream ${config.name} was not created by baton`, {
        hint: 'delete it, or give the queue an account of its own',
      });
    const maxBytes = config.max_bytes > 0 ? config.max_bytes : Number.POSITIVE_INFINITY;
    return { identity, lastSeq: state.last_seq, bytes: state.bytes, maxBytes };
  }

  write({ key, meta, body, expectedSeq, ttlSeconds }: RecordWrite): Promise<WriteResult> {
    const subject = this.#stream.prefix + key;
    const fields = headers();
    if (meta !== '') fields.set(META_HEADER, meta);
    if (ttlSeconds !== undefined) fields.set('Nats-TTL', `${ttlSeconds}s`);
    const expect = {
      lastSubjectSequence: expectedSeq,
      lastSubjectSequenceSubject: `${subject.slice(0, subject.lastIndexOf('.'))}.*`,
    };
    return this.#connection.use(({ client }) =>
      client
        .publish(subject, body, { headers: fields, expect })
        .then(({ seq }): WriteResult => ({ kind: 'written', seq }), refusalOf),
    );
  }

  async read(filter: string): Promise<StoredRecord | undefined> {
    const { name, prefix } = this.#stream;
    const sinceMs = performance.now();
    if (++this.#reads > MAX_READS) await new Promise<void>((resolve) => this.#waitingReads.add(resolve));
    try {
      if (performance.now() - sinceMs > REQUEST_TIMEOUT_MS)
        throw new BatonError('unavailable', 'the queue is unavailable: too many reads are waiting');
      const found = await this.#connection.use(({ manager }) =>
        manager.streams.getMessage(name, { last_by_subj: prefix + filter }),
      );
      return found === null ? undefined : { body: found.data, ...this.#headOf(found, found.header) };
    } finally {
      this.#reads--;
      const [next] = this.#waitingReads;
      if (next !== undefined && this.#waitingReads.delete(next)) next();
    }
  }

  async remove(seq: number): Promise<void> {
    await this.#connection.use(({ manager }) =>
      manager.streams.deleteMessage(this.#stream.name, seq, false).catch((error: unknown) => {
        const code = codeOf(error);
        const isGone =
          code === CODES.deleteFailed && /no message found|message not found/.test(explain(error));
        if (!isGone && code !== CODES.sequenceNotFound) throw error;
      }),
    );
  }

  follow(filter: string, afterSeq: number, follower: Follower): { stop(): void } {
    const { name: stream, prefix } = this.#stream;
    return new Following(
      this.#connection,
      {
        stream,
        subject: prefix + filter,
        afterSeq,
        headOf: (message) => this.#headOf(message, message.headers),
      },
      follower,
    );
  }

  close(): Promise<void> {
    return this.#connection.close();
  }

  #headOf({ subject, seq }: { subject: string; seq: number }, fields: MsgHdrs | undefined): RecordHead {
    return { key: subject.slice(this.#stream.prefix.length), seq, meta: fields?.get(META_HEADER) ?? '' };
  }
}

function refusalOf(error: unknown): WriteResult {
  const code = codeOf(error);
  if (code === CODES.wrongLastSequence || code === CODES.writeInFlight) return { kind: 'conflict' };
  if (code === CODES.accountFull || code === CODES.serverFull) return { kind: 'full' };
  if (code === CODES.storeFailed && explain(error).includes('maximum bytes')) return { kind: 'full' };
  throw error;
}
