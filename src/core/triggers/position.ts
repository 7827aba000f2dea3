/**
 * Decides where a stream trigger continues if its source has no consumer for it. Such a trigger calls a
 * function for each message of a JetStream stream on a NATS server, the source. Its consumer there has its
 * position, and the store of asynchronous calls has a copy, the cursor. control-plane/triggers carries out
 * the decision. A trigger never guesses: without a position that fits the stream, it waits for its owner's
 * choice.
 *
 * A work queue is a stream that deletes each acknowledged message, and a mirror is a stream that copies
 * another. An event is an entry in the cluster's list of events.
 *
 * - The stream is the same: the trigger continues after its position, or with the first message that is left.
 *   The event names dropped ones.
 * - The stream was created again, or is a work queue: it continues with the first message.
 * - The stream ends before the position, or was replaced by one with older messages, as a new mirror is: it
 *   waits.
 * - There is no cursor, as after a restore, or the source's user may not read the stream's state: it waits.
 *
 * After a power failure, an older NATS server may keep a consumer that is ahead of its stream. If new
 * messages have not yet closed that gap when baton reconnects, `baton status` and an event name it.
 */

/** The place at which a trigger starts. A number is the sequence number of the first message. */
export type StreamStart = 'first' | 'new' | number;

export interface StreamPosition {
  /** Each message up to this one has become a call, or was not meant for the trigger. */
  readonly seq: number;
  /**
   * When the consumer was created, on the source's clock. A younger stream is another one under the same
   * name.
   */
  readonly consumerMs: number;
}

export type StreamCursor =
  /** No consumer has existed yet. */
  | { readonly kind: 'unstarted' }
  | ({ readonly kind: 'reached' } & StreamPosition)
  /**
   * The position does not fit the stream. This finding is stored, because the stream may have gone back to an
   * earlier number, and new messages would hide that later.
   */
  | { readonly kind: 'lost'; readonly why: string }
  /** The function's owner has chosen where the trigger continues. */
  | { readonly kind: 'chosen'; readonly from: StreamStart };

/** The state of a stream at its source. Times are on the source's clock. */
export interface SourceStream {
  readonly createdMs: number;
  readonly firstSeq: number;
  readonly lastSeq: number;
  /** The time of its first message, or undefined if it is empty. */
  readonly firstMs: number | undefined;
  /** A work queue deletes each acknowledged message, and so records the position itself. */
  readonly isWorkQueue: boolean;
  /** Its subjects, or undefined if it may store any, as a mirror does. */
  readonly subjects: readonly string[] | undefined;
}

export type Resumption =
  /** `note` is the text for an event. */
  | { readonly kind: 'start'; readonly from: StreamStart; readonly note?: string }
  /** With `isFinal`, the stored position must not be used later either, even if the stream changes. */
  | { readonly kind: 'wait'; readonly why: string; readonly isFinal: boolean };

const GONE = 'its consumer is gone';

/**
 * Decides where a trigger without a consumer starts, or why it waits.
 * @param cursor undefined if the call store has none, although the trigger is not new
 * @param stream undefined if the source's user may not read the stream's state
 */
export function resumption(
  cursor: StreamCursor | undefined,
  start: 'first' | 'new',
  stream: SourceStream | undefined,
): Resumption {
  if (cursor?.kind === 'unstarted') return { kind: 'start', from: start };
  if (stream?.isWorkQueue === true) return resume('first', 'the first message of the work queue');
  if (cursor === undefined)
    return {
      kind: 'wait',
      why: 'it has no consumer, and the queue has no record of its position, as after a restore',
      isFinal: false,
    };
  if (cursor.kind === 'lost') return { kind: 'wait', why: cursor.why, isFinal: true };
  return cursor.kind === 'chosen' ? chosen(cursor.from, stream) : after(cursor, stream);
}

function chosen(from: StreamStart, stream: SourceStream | undefined): Resumption {
  if (typeof from !== 'number') return resume(from, from === 'new' ? 'new messages' : 'the first message');
  if (stream === undefined || from <= stream.lastSeq + 1) return resume(from, `message ${from}`);
  const why = `it cannot continue with message ${from}, because the stream ends at ${stream.lastSeq}`;
  return { kind: 'wait', why, isFinal: true };
}

function after({ seq, consumerMs }: StreamPosition, stream: SourceStream | undefined): Resumption {
  const lost = (reason: string, isFinal = true): Resumption => ({
    kind: 'wait',
    why: `${GONE} after message ${seq}, and ${reason}`,
    isFinal,
  });
  if (stream === undefined) return lost('the source’s user may not read the state of the stream', false);
  const { createdMs, firstMs = createdMs, firstSeq, lastSeq } = stream;
  if (createdMs > consumerMs)
    return firstMs >= createdMs
      ? resume('first', 'the first message, because the stream was created again')
      : lost('the stream was replaced by one with copies of earlier messages');
  if (lastSeq < seq) return lost(`the stream went back to message ${lastSeq}`);
  if (firstSeq <= seq + 1) return resume(seq + 1, `message ${seq + 1}`);
  return resume(seq + 1, `message ${firstSeq}; the stream no longer has ${seq + 1} to ${firstSeq - 1}`);
}

function resume(from: StreamStart, where: string): Resumption {
  return { kind: 'start', from, note: `its consumer was gone, and it continues with ${where}` };
}

/** Whether some subject matches both patterns. */
export function subjectsOverlap(one: string, other: string): boolean {
  const [ours, theirs] = [one.split('.'), other.split('.')];
  for (const [at, token] of ours.entries()) {
    const their = theirs[at];
    if (their === undefined) return false;
    if (token === '>' || their === '>') return true;
    if (token !== their && token !== '*' && their !== '*') return false;
  }
  return ours.length === theirs.length;
}
