/**
 * Runs one stream trigger on the leader. It reads a stream of a source, which is a NATS server that the
 * replicas' configuration names, and enqueues an asynchronous call for each message. triggers.ts creates it.
 * Its cursor is a copy of its position (stream-cursor.ts). If it has lost both that and its consumer at the
 * source, it waits for an operator.
 *
 *   SRC1  A message is acknowledged only after its call is durable.
 *   SRC2  The call's id derives from the message, so a second delivery adds nothing.
 *   SRC3  A message that cannot be enqueued is retried. The source sends no more once
 *         `limits.sourceMessages` are unacknowledged.
 *   SRC4  The cursor is stored before the first message arrives, and follows the acknowledged ones. It may
 *         lag, which SRC2 makes harmless.
 *   SRC5  A message that is too large is never acknowledged if that could delete it. It is left in its
 *         stream, where it delays no other.
 *   SRC6  With `async.concurrency: 1`, a message is enqueued only after all earlier ones, so that its call
 *         runs after theirs.
 */
import type { CallId } from '../../core/model/call.ts';
import type { StreamTrigger } from '../../core/model/functions/trigger.ts';
import {
  resumption,
  type SourceStream,
  type StreamPosition,
  type StreamStart,
} from '../../core/triggers/position.ts';
import { BatonError, isBatonError } from '../../lib/errors.ts';
import { limits } from '../../lib/limits.ts';
import { sizeText } from '../../lib/quantities.ts';
import { holdsWithin, sleep } from '../../lib/waiting.ts';
import type {
  Consuming,
  MessageSources,
  SourceConsumer,
  SourceMessage,
} from '../../ports/message-sources.ts';
import { PendingMessages } from './pending-messages.ts';
import type { TriggerHost } from './host.ts';
import { messageRequest } from './requests.ts';
import { RunningTrigger, type Owner } from './running.ts';
import { StoredCursor } from './stream-cursor.ts';

const FIRST_PAUSE_MS = 50;
const LAST_PAUSE_MS = { message: 500, source: 3_000 } as const;
/** The pause between two writes of the cursor. It grows while the position does not advance. */
const SAVE_MS = 250;
/**
 * The interval at which a waiting message's deadline is extended. It is well within the source's wait for an
 * acknowledgement.
 */
const EXTEND_MS = 1_000;
const OUTLOOK = 'afterwards it waits for baton trigger --from, unless the source knows its position';

export class RunningStream extends RunningTrigger<StreamTrigger> {
  readonly #sources: MessageSources;
  readonly #cursor: StoredCursor;
  #consuming: Consuming | undefined;
  /** The highest message that was acknowledged over this connection. */
  #ackedSeq = 0;
  #isFollowing = false;
  /** Whether the trigger has neither a consumer nor a usable position. */
  #isWaiting = false;
  /** The id of the request that ended its last wait. */
  #chosenBy: string | undefined;
  #lastCall: CallId = '';

  /**
   * @param isNew whether it was deployed in this term, and not restored, so that it has no position to lose
   */
  constructor(
    host: TriggerHost,
    owner: Owner,
    trigger: StreamTrigger,
    sources: MessageSources,
    isNew: boolean,
  ) {
    super(host, owner, trigger);
    this.#sources = sources;
    this.#cursor = new StoredCursor(host, owner, isNew ? { kind: 'unstarted' } : undefined);
    // It starts after the turn in which a new leader announces itself.
    host.clock.after(0, () => void this.#run());
  }

  override get cursorKey(): string {
    return this.#cursor.key;
  }

  override get lastCall(): CallId {
    return this.#lastCall;
  }

  override get shownProblem(): string {
    const left = this.#consuming?.left() ?? 0;
    if (left === 0) return super.shownProblem;
    const { stream } = this.trigger;
    const { name } = this.owner;
    const messages = left === 1 ? '1 message is' : `${left} messages are`;
    const text = `${messages} too large for the queue, and left in the stream (baton calls ${name} --failed or baton events --function ${name} has the numbers; save each with nats stream get ${stream} NUMBER, and remove it with nats stream rmm ${stream} NUMBER)`;
    return super.shownProblem === '' ? text : `${super.shownProblem}; ${text}`;
  }

  override stop(): void {
    super.stop();
    this.#consuming?.stop();
    this.#consuming = undefined;
  }

  /**
   * Connects again, so that the consumer (the trigger's position at the source) filters by the trigger's new
   * subject.
   */
  refilter(): void {
    this.hasStarted = false;
    this.#consuming?.stop();
    this.#consuming = undefined;
  }

  override async forget(): Promise<void> {
    await Promise.all([this.#sources.forget(this.#consumer()), this.#cursor.remove()]);
  }

  /** Ends the wait of a trigger that has lost its position. */
  async continueFrom(from: StreamStart, requestId: string): Promise<void> {
    if (requestId !== this.#chosenBy) {
      if (!this.#isWaiting && this.#consuming === undefined && this.problem !== '')
        throw new BatonError(
          'conflict',
          `trigger ${this.index} of ${this.owner.name} cannot read its stream yet: ${this.problem}`,
          {
            hint: 'correct that first; baton status then shows whether the trigger waits',
          },
        );
      if (!this.#isWaiting)
        throw new BatonError(
          'conflict',
          `trigger ${this.index} of ${this.owner.name} has not lost its position`,
          {
            hint: 'to begin at its start again, deploy the function without the trigger, and then with it',
          },
        );
      this.#chosenBy = requestId;
      this.#cursor.known = { kind: 'chosen', from };
    }
    await this.#cursor.save();
    const isDecided = (): boolean => this.#cursor.known?.kind !== 'chosen';
    await holdsWithin(this.host.clock, isDecided, {
      everyMs: FIRST_PAUSE_MS,
      timeoutMs: 2 * LAST_PAUSE_MS.source,
    });
    const { known } = this.#cursor;
    if (known?.kind === 'lost')
      throw new BatonError('conflict', known.why, { hint: 'give a lower number, first or new' });
  }

  #consumer(): SourceConsumer {
    const { source, stream, subject } = this.trigger;
    return { source, stream, subject, name: `${this.owner.name}-${this.owner.key}` };
  }

  async #run(): Promise<void> {
    for (
      let pauseMs = FIRST_PAUSE_MS;
      !this.isStopped;
      pauseMs = Math.min(2 * pauseMs, LAST_PAUSE_MS.source)
    ) {
      const sinceMs = this.host.clock.now();
      const { subject } = this.trigger;
      // The cursor is saved now, because a later leader must know that the trigger is new, even if its source
      // is down until then.
      const noted = this.#cursor.known?.kind === 'unstarted' && this.#cursor.save().catch(() => undefined);
      const reason = await this.#consume().catch((error: unknown) => error);
      await noted;
      const outlook = await this.#outlook();
      if (subject === this.trigger.subject) this.fail(reason, outlook);
      if (this.host.clock.now() - sinceMs > 10 * LAST_PAUSE_MS.source) pauseMs = FIRST_PAUSE_MS;
      await sleep(this.host.clock, pauseMs);
    }
  }

  /** Reads over one connection until that ends, and returns the reason. */
  async #consume(): Promise<Error> {
    const pending = new PendingMessages(this.host.clock);
    const consumer = this.#consumer();
    let note: string | undefined;
    const consuming = await this.#sources.consume(consumer, {
      startIn: async (stream) => {
        const start = await this.#startIn(stream);
        note = start.note;
        return start.from;
      },
      onConsumer: (position) => {
        this.#isWaiting = false;
        this.#ackedSeq = 0;
        if (note !== undefined) this.report('trigger-resumed', note);
        return this.#reached(position);
      },
      onMessage: (message) => {
        if (pending.add(message)) void this.#enqueue(message, pending);
      },
    });
    this.#consuming = consuming;
    if (this.isStopped || consumer.subject !== this.trigger.subject) consuming.stop();
    this.problem = '';
    this.hasStarted = true;
    const reason = await consuming.ended;
    this.#consuming = undefined;
    pending.clear();
    return reason;
  }

  /**
   * Decides where a new consumer starts.
   * @throws BatonError with the command that ends the wait, if the trigger must wait
   */
  async #startIn(stream: SourceStream | undefined): Promise<{ from: StreamStart; note?: string }> {
    const next = resumption(await this.#cursor.load(), this.trigger.start ?? 'first', stream);
    if (next.kind === 'start') return next;
    this.#isWaiting = true;
    if (next.isFinal) {
      this.#cursor.known = { kind: 'lost', why: next.why };
      await this.#cursor.save();
    }
    throw new BatonError('conflict', `it waits: ${next.why}`, {
      hint: `run baton trigger ${this.owner.name} --index ${this.index} --from first, or with --from new to skip the stored messages, or with the number of the next message`,
    });
  }

  /**
   * Returns a warning to append to an error, if the trigger has no cursor and so may have to wait for an
   * operator. Only the source can show whether it must, by having its consumer or not. So the warning is
   * given while the source cannot be reached.
   */
  async #outlook(): Promise<string | undefined> {
    if (this.#isWaiting) return undefined;
    const hasNoCursor = await this.#cursor.load().then(
      (cursor) => cursor === undefined,
      () => false,
    );
    return hasNoCursor ? OUTLOOK : undefined;
  }

  /** Stores the position, so that a lost consumer can continue from it (SRC4). */
  async #reached(position: StreamPosition | undefined): Promise<void> {
    if (position === undefined || this.isStopped) return;
    this.#cursor.known = { kind: 'reached', ...position };
    await this.#cursor.save();
  }

  /**
   * Moves the cursor after acknowledgements. It asks the source, because only that knows whether an earlier
   * message is still unacknowledged, as after a change of leader.
   */
  async #followAcks(): Promise<void> {
    if (this.#isFollowing) return;
    this.#isFollowing = true;
    for (let savedSeq = 0, pauseMs = SAVE_MS; savedSeq < this.#ackedSeq;) {
      await sleep(this.host.clock, pauseMs);
      const consuming = this.#consuming;
      if (consuming === undefined) break;
      const seq = await consuming
        .position()
        .then((position) => this.#reached(position).then(() => position?.seq ?? 0))
        // The connection and the calls report failures of the source and the store.
        .catch(() => 0);
      pauseMs = seq > savedSeq ? SAVE_MS : Math.min(2 * pauseMs, LAST_PAUSE_MS.source);
      savedSeq = Math.max(savedSeq, seq);
    }
    this.#isFollowing = false;
  }

  /**
   * Enqueues a message, and extends its deadline meanwhile. A large one may wait for its turn at the store
   * for longer than the source waits for its acknowledgement.
   */
  async #enqueue(message: SourceMessage, pending: PendingMessages): Promise<void> {
    const { clock } = this.host;
    const extend = (): void => {
      message.extend();
      timer = clock.after(EXTEND_MS, extend);
    };
    let timer = clock.after(EXTEND_MS, extend);
    await this.#submitWhilePending(message, pending);
    timer.cancel();
  }

  async #submitWhilePending(message: SourceMessage, pending: PendingMessages): Promise<void> {
    const { seq } = message;
    for (
      let pauseMs = FIRST_PAUSE_MS;
      pending.has(seq) && !this.isStopped;
      pauseMs = Math.min(2 * pauseMs, LAST_PAUSE_MS.message)
    ) {
      try {
        if (this.host.isSerial(this.owner.uid)) await pending.turn(message);
        if (!pending.has(seq) || this.isStopped) return;
        if (this.suspendedBecause === undefined) {
          const verdict = await this.#submit(message);
          if (verdict === 'ack') message.ack();
          else await message.leave();
          if (!pending.delete(seq)) return;
          this.problem = '';
          if (verdict === 'leave') return;
          this.#ackedSeq = Math.max(this.#ackedSeq, seq);
          return void this.#followAcks();
        }
      } catch (error) {
        if (pending.has(seq)) this.fail(error);
      }
      await sleep(this.host.clock, pauseMs);
    }
  }

  /**
   * Submits the call for a message. Its id derives from the message, so a second delivery adds nothing
   * (SRC2).
   */
  async #submit(message: SourceMessage): Promise<'ack' | 'leave'> {
    const { uid, key: trigger } = this.owner;
    const key = ['message', trigger, `${message.seq}`, message.timestamp];
    if (message.body.length > limits.callBodyBytes) return this.#refuse(message, key);
    const call = { key, ...messageRequest(this.trigger, message) };
    try {
      this.#lastCall = await this.host.submit(uid, call);
      return 'ack';
    } catch (error) {
      const quota = isBatonError(error, 'no-capacity') ? this.host.quotaBelow(uid, call) : undefined;
      if (quota === undefined) throw error;
      // No dead letter (the record of a call that has failed for good) is stored, so that a later delivery of
      // the message can still run.
      const advice = `it stays in the stream, and runs after baton quota set ${quota.prefix} --queue SIZE`;
      this.report(
        'message-refused',
        `${this.#sizeOf(message)}, too many for the queue quota of ${sizeText(quota.limit)}; ${advice}`,
      );
      return 'leave';
    }
  }

  /**
   * Stores the dead letter of a message that is too large, and acknowledges it only if the stream then keeps
   * it (SRC5).
   */
  async #refuse(message: SourceMessage, key: readonly string[]): Promise<'ack' | 'leave'> {
    const why = `${this.#sizeOf(message)}, and the limit is ${limits.callBodyBytes}`;
    const { id, isNew } = await this.host.refuse(this.owner.uid, key, why);
    if (isNew) {
      this.#lastCall = id;
      this.report('message-refused', `${why}; it stays in the stream, and is the dead letter ${id}`);
    }
    return (await message.outlivesAck()) ? 'ack' : 'leave';
  }

  #sizeOf({ seq, body }: SourceMessage): string {
    const { source, stream } = this.trigger;
    return `message ${seq} of the stream ${stream} on ${source} has ${body.length} bytes`;
  }
}
