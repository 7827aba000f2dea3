/**
 * Follows the headers of a stream through an ephemeral consumer without acknowledgements. A gap, silence or
 * stall ends it, and its owner starts another: the client's ordered consumer would do that itself, but
 * continues silently in a stream that was replaced.
 */
import type { Consumer, ConsumerMessages, JsMsg } from '@nats-io/jetstream';
import { ABSENT_SEQ } from '../../lib/nats/jetstream-health.ts';
import { within } from '../../lib/waiting.ts';
import type { FollowedHead, Follower } from '../../ports/call-store.ts';
import { systemClock } from '../../os/clock.ts';
import { codeOf, CODES, failure, type QueueConnection, type Session } from './connection.ts';
import { REQUEST_TIMEOUT_MS } from './requests.ts';

/** A new leader reads its whole backlog, and the messages of cold starts wait behind at most one batch. */
const BATCH = 200;
const HEARTBEAT_MS = 1_000;
/**
 * A consumer has stalled after this many heartbeats in a row while the stream's leader has a record for it.
 */
const STALLED_HEARTBEATS = 3;
/**
 * Short, because the new consumer starts the election of JetStream's own leader, which may have the same
 * disk.
 */
const TOUCH_MS = 250;
const INACTIVE_NS = 10_000_000_000;

export interface Followed {
  readonly stream: string;
  readonly subject: string;
  readonly afterSeq: number;
  readonly headOf: (message: JsMsg) => FollowedHead;
}

/**
 * On a server whose disk hangs, a new consumer blocks with the lock that all writes need
 * (`jsClusteredConsumerRequest` in jetstream_cluster.go). The stream's leader then never reaches its disk,
 * and keeps sending heartbeats. So a removal of nothing goes through the stream's log first. It blocks such a
 * leader, and the other servers elect a new one.
 */
async function touchLog({ requests }: Session, stream: string): Promise<void> {
  const removal = JSON.stringify({ seq: ABSENT_SEQ, no_erase: true });
  const refused = requests.send(`$JS.API.STREAM.MSG.DELETE.${stream}`, removal).catch(() => undefined);
  await within(systemClock, TOUCH_MS, refused);
}

/**
 * Asks the stream's leader for the first matching record after `seq`. Asking for the last one would visit
 * every subject of the stream (`loadLastLocked` in filestore.go).
 * @returns 0: there is none
 */
function nextSeqAfter({ requests }: Session, { stream, subject }: Followed, seq: number): Promise<number> {
  const query = JSON.stringify({ seq: seq + 1, next_by_subj: subject });
  return requests
    .send<{ message: { seq: number } }>(`$JS.API.STREAM.MSG.GET.${stream}`, query)
    .then(({ message }) => message.seq)
    .catch((error: unknown) => {
      if (codeOf(error) === CODES.messageNotFound) return 0;
      throw error;
    });
}

export class Following {
  readonly #followed: Followed;
  readonly #follower: Follower;
  #messages: ConsumerMessages | undefined;
  #deleteConsumer: (() => Promise<unknown>) | undefined;
  #seq: number;
  #delivered = 0;
  /**
   * The last matching record when following began, as the stream's leader had it. The consumer may be on a
   * server that lags.
   */
  #targetSeq = Number.POSITIVE_INFINITY;
  /** The record that was due at the last heartbeat; 0: none. */
  #dueSeq = 0;
  #heartbeatsBehind = 0;
  #isCaughtUp = false;
  #isStopped = false;

  constructor(connection: QueueConnection, followed: Followed, follower: Follower) {
    this.#followed = followed;
    this.#follower = follower;
    this.#seq = followed.afterSeq;
    connection.use((session) => this.#start(session)).catch((error: unknown) => this.#fail(error));
  }

  stop(): void {
    this.#isStopped = true;
    this.#messages?.stop();
    // Each listing of calls makes several consumers, and a stream has at most 1,000 by default. If this
    // fails, the consumer expires.
    this.#deleteConsumer?.().catch(() => undefined);
    this.#deleteConsumer = undefined;
  }

  #fail(error: unknown): void {
    if (this.#isStopped) return;
    this.stop();
    this.#follower.onError(failure(error));
  }

  async #start(session: Session): Promise<void> {
    const { stream, subject, afterSeq } = this.#followed;
    await touchLog(session, stream);
    const info = await session.manager.consumers.add(stream, {
      filter_subject: subject,
      deliver_policy: 'by_start_sequence',
      opt_start_seq: afterSeq + 1,
      ack_policy: 'none',
      headers_only: true,
      mem_storage: true,
      num_replicas: 1,
      inactive_threshold: INACTIVE_NS,
    });
    this.#deleteConsumer = () => session.manager.consumers.delete(stream, info.name);
    await this.#findTarget(session);
    const consumer = session.client.consumers.getConsumerFromInfo(info);
    await this.#readBacklog(session, consumer, info.num_pending);
    if (this.#isStopped) return this.stop();
    const messages = await consumer.consume({
      max_messages: BATCH,
      idle_heartbeat: HEARTBEAT_MS,
      abort_on_missing_resource: true,
      callback: (message) => this.#receive(session, message),
    });
    this.#messages = messages;
    if (this.#isStopped) return messages.stop();
    void this.#watch(session, messages);
    void messages.closed().then((error) => this.#fail(error ?? new Error('the connection closed')));
  }

  /**
   * One batch at a time. `consume` asks for more while it receives, so the socket is never empty: one turn of
   * the event loop would read thousands of records, and each message of a cold start would wait for such a
   * turn.
   */
  async #readBacklog(session: Session, consumer: Consumer, stored: number): Promise<void> {
    // A batch that cannot be filled waits for its expiry, and records may be removed meanwhile.
    for (let pending = stored; pending >= 2 * BATCH && !this.#isStopped;) {
      pending = 0;
      for await (const message of await consumer.fetch({
        max_messages: BATCH,
        expires: REQUEST_TIMEOUT_MS,
      })) {
        this.#receive(session, message);
        pending = message.info.pending;
      }
    }
  }

  async #watch(session: Session, messages: ConsumerMessages): Promise<void> {
    for await (const status of messages.status()) {
      if (status.type === 'heartbeats_missed' || status.type === 'no_responders')
        this.#fail(new Error('its consumer does not respond'));
      else if (status.type !== 'heartbeat') continue;
      else if (status.lastConsumerSequence > this.#delivered) this.#fail(new Error('a message was lost'));
      else this.#onHeartbeat(session);
    }
  }

  /**
   * The consumer reads one server's copy of the stream. If that server's disk hangs, the copy stops growing,
   * but heartbeats continue.
   */
  #onHeartbeat(session: Session): void {
    this.#heartbeatsBehind = this.#seq < this.#dueSeq ? this.#heartbeatsBehind + 1 : 0;
    if (this.#heartbeatsBehind >= STALLED_HEARTBEATS)
      return this.#fail(new Error('its consumer receives no new records'));
    nextSeqAfter(session, this.#followed, this.#seq).then(
      (seq) => (this.#dueSeq = seq),
      // During an election, the last response still counts.
      () => undefined,
    );
    this.#onIdle(session);
  }

  #receive(session: Session, message: JsMsg): void {
    if (this.#isStopped) return;
    const { deliverySequence, streamSequence, pending } = message.info;
    if (deliverySequence !== ++this.#delivered) return this.#fail(new Error('a message was lost'));
    this.#seq = streamSequence;
    this.#follower.onRecord(this.#followed.headOf(message));
    this.#checkCaughtUp();
    if (pending === 0) this.#onIdle(session);
  }

  /** The target may have been removed before its turn. */
  #onIdle(session: Session): void {
    if (!this.#isCaughtUp) this.#findTarget(session).catch((error: unknown) => this.#fail(error));
  }

  async #findTarget({ manager }: Session): Promise<void> {
    const { stream, subject } = this.#followed;
    const last = await manager.streams.getMessage(stream, { last_by_subj: subject });
    this.#targetSeq = Math.min(this.#targetSeq, last?.seq ?? 0);
    this.#checkCaughtUp();
  }

  #checkCaughtUp(): void {
    if (this.#isCaughtUp || this.#isStopped || this.#seq < this.#targetSeq) return;
    this.#isCaughtUp = true;
    this.#follower.onCaughtUp();
  }
}
