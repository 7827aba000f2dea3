/** The call store as one JetStream stream: a key is a subject, and `meta` a header. */
import type { PeerInfo } from '@nats-io/jetstream';
import { headers, MsgHdrsImpl, type MsgHdrs } from 'nats';
import { BatonError, explain } from '../../lib/errors.ts';
import { countGarbage } from '../../os/garbage.ts';
import type {
  CallStore,
  FollowedHead,
  Follower,
  RecordHead,
  RecordWrite,
  StoredRecord,
  StoreInfo,
  WriteResult,
} from '../../ports/call-store.ts';
import type { Logger } from '../../ports/system.ts';
import type { LinkOptions } from '../nats/link.ts';
import { codeOf, CODES, QueueConnection, type Session } from './connection.ts';
import { FlowControl } from './flow-control.ts';
import { Following } from './following.ts';
import { IDENTITY_KEY, QueueStream, type StreamSettings } from './stream.ts';

const META_HEADER = 'Baton-Meta';
/** Five of JetStream's heartbeats. */
const SILENT_NS = 5e9;
/** A consumer without bodies adds this header. */
const SIZE_HEADER = 'Nats-Msg-Size';
/** The other headers of a record, its subject's prefix, and the framing in NATS' files. */
const OVERHEAD_BYTES = 150;
/** About this many buffers hold a body on its way between a socket and a record. */
const COPIES = 4;

/** As STREAM.MSG.GET returns it, in base64. */
interface StoredMessage {
  readonly subject: string;
  readonly seq: number;
  readonly hdrs?: string;
  readonly data?: string;
}

export class JetStreamCallStore implements CallStore {
  readonly #connection: QueueConnection;
  readonly #stream: QueueStream;
  readonly #flow = new FlowControl();

  constructor(link: LinkOptions, settings: StreamSettings, logger: Logger) {
    this.#connection = new QueueConnection(link);
    this.#stream = new QueueStream(settings, () => this.#connection.serverCount, logger);
  }

  async info(): Promise<StoreInfo> {
    const { config, state, cluster } = await this.#connection.use((session) => this.#stream.info(session));
    const identity = config.metadata?.[IDENTITY_KEY];
    if (identity === undefined)
      throw new BatonError('unsupported', `the stream ${config.name} was not created by baton`, {
        hint: 'delete it, or give the queue an account of its own',
      });
    const maxBytes = config.max_bytes > 0 ? config.max_bytes : Number.POSITIVE_INFINITY;
    const silentCopies = cluster?.replicas?.filter(isSilent).map(({ name }) => name);
    const soleServer = config.num_replicas === 1 ? cluster?.leader : undefined;
    const followers = cluster?.replicas?.map(({ name }) => name);
    const group = cluster?.leader && followers ? { leader: cluster.leader, followers } : undefined;
    return {
      identity,
      silentCopies,
      soleServer,
      group,
      lastSeq: state.last_seq,
      bytes: state.bytes,
      maxBytes,
    };
  }

  async handOver(to: string): Promise<void> {
    const subject = `$JS.API.STREAM.LEADER.STEPDOWN.${this.#stream.name}`;
    const body = JSON.stringify({ placement: { preferred: to } });
    await this.#connection.use(({ requests }) => requests.send(subject, body));
  }

  write({ key, meta, body, expectedSeq, ttlSeconds }: RecordWrite): Promise<WriteResult> {
    const subject = this.#stream.prefix + key;
    const fields = headers();
    if (meta !== '') fields.append(META_HEADER, meta);
    if (ttlSeconds !== undefined) fields.append('Nats-TTL', `${ttlSeconds}s`);
    fields.append('Nats-Expected-Last-Subject-Sequence', `${expectedSeq}`);
    fields.append(
      'Nats-Expected-Last-Subject-Sequence-Subject',
      `${subject.slice(0, subject.lastIndexOf('.'))}.*`,
    );
    countGarbage(COPIES * body.length);
    return this.#flow.write(key, OVERHEAD_BYTES + key.length + meta.length + body.length, () =>
      this.#connection.use(({ requests }) =>
        requests
          .send<{ seq: number }>(subject, body, fields)
          .then(({ seq }): WriteResult => ({ kind: 'written', seq }), refusalOf),
      ),
    );
  }

  read(filter: string): Promise<StoredRecord | undefined> {
    return this.#flow.read(filter, () => this.#readNow(filter));
  }

  async #readNow(filter: string): Promise<StoredRecord | undefined> {
    const { name, prefix } = this.#stream;
    const query = JSON.stringify({ last_by_subj: prefix + filter });
    const ask = ({ requests }: Session): Promise<{ message: StoredMessage } | void> =>
      requests
        .send<{ message: StoredMessage }>(`$JS.API.STREAM.MSG.GET.${name}`, query)
        .catch((error: unknown) => {
          if (codeOf(error) !== CODES.messageNotFound) throw error;
        });
    const found = await this.#connection.use(ask);
    if (!found) return undefined;
    const { hdrs = '', data = '' } = found.message;
    countGarbage(COPIES * data.length);
    const fields = MsgHdrsImpl.decode(Buffer.from(hdrs, 'base64'));
    return { body: Buffer.from(data, 'base64'), ...this.#headOf(found.message, fields) };
  }

  /** Not within a function's share: the leader removes records for all data planes. */
  async remove(seq: number): Promise<void> {
    const subject = `$JS.API.STREAM.MSG.DELETE.${this.#stream.name}`;
    await this.#connection.use(({ requests }) =>
      requests.send(subject, JSON.stringify({ seq, no_erase: true })).catch((error: unknown) => {
        const code = codeOf(error);
        const isGone =
          code === CODES.deleteFailed && /no message found|message not found/.test(explain(error));
        if (!isGone && code !== CODES.sequenceNotFound) throw error;
      }),
    );
  }

  async purge(filter: string, untilSeq: number): Promise<number> {
    const { name, prefix } = this.#stream;
    // NATS purges up to but not including `seq`.
    const query = JSON.stringify({ filter: prefix + filter, seq: untilSeq + 1 });
    const { purged } = await this.#connection.use(({ requests }) =>
      requests.send<{ purged: number }>(`$JS.API.STREAM.PURGE.${name}`, query),
    );
    return purged;
  }

  follow(filter: string, afterSeq: number, follower: Follower): { stop(): void } {
    const { name: stream, prefix } = this.#stream;
    return new Following(
      this.#connection,
      {
        stream,
        subject: prefix + filter,
        afterSeq,
        headOf: (message): FollowedHead => {
          const { key, seq, meta } = this.#headOf(message, message.headers);
          const bodyBytes = Number(message.headers?.get(SIZE_HEADER) ?? 0);
          return { key, seq, meta, bytes: OVERHEAD_BYTES + key.length + meta.length + bodyBytes };
        },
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

/**
 * A copy that only lags is active. `active` is the time since its last message in ns, and 0 if there was
 * none.
 */
function isSilent({ current, offline, active }: PeerInfo): boolean {
  return offline || active > SILENT_NS || (!current && active === 0);
}

function refusalOf(error: unknown): WriteResult {
  const code = codeOf(error);
  if (code === CODES.wrongLastSequence || code === CODES.writeInFlight) return { kind: 'conflict' };
  if (code === CODES.accountFull || code === CODES.serverFull) return { kind: 'full' };
  if (code === CODES.storeFailed && explain(error).includes('maximum bytes')) return { kind: 'full' };
  throw error;
}
