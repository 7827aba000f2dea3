/** The user's own NATS servers, from whose streams triggers read. */
import type { SourceStream, StreamPosition, StreamStart } from '../core/triggers/position.ts';

export interface SourceConsumer {
  readonly source: string;
  readonly stream: string;
  /** Unique within the cluster. The source keeps the position under this name. */
  readonly name: string;
  /** Undefined: all messages. A consumer that exists with another one is changed, and keeps its position. */
  readonly subject: string | undefined;
}

export interface SourceMessage {
  readonly subject: string;
  readonly seq: number;
  /** When the stream stored it. A stream that was created anew repeats sequence numbers, but not this. */
  readonly timestamp: string;
  /** The first `limits.sourceHeaders`. A name or a value may be any text. */
  readonly headers: readonly (readonly [name: string, value: string])[];
  readonly body: Uint8Array;
  /**
   * An earlier delivery may not have reached this connection: it is the first one here, or the one before it
   * is missing.
   */
  readonly followsGap: boolean;
  /**
   * Asks the source how many messages it has delivered up to `lastSeq` that are neither acknowledged nor
   * left.
   */
  unacknowledged(): Promise<{ readonly count: number; readonly lastSeq: number }>;
  /** Best effort: without it, the message is delivered again after a few seconds. */
  ack(): void;
  /** Postpones that second delivery. */
  extend(): void;
  /**
   * Whether the stream still has it after {@link ack}. False for a work queue, an interest stream, and one
   * whose state may not be read.
   */
  outlivesAck(): Promise<boolean>;
  /**
   * Leaves it unacknowledged, without holding up later messages. It is delivered again after a minute or
   * more.
   */
  leave(): Promise<void>;
}

export interface SourceReader {
  /**
   * Asked only if the consumer does not exist. Rejects if none may be created.
   * @param stream undefined: its state may not be read
   */
  startIn(stream: SourceStream | undefined): Promise<StreamStart>;
  /** The consumer exists. No message arrives before this resolves. */
  onConsumer(position: StreamPosition | undefined): Promise<void>;
  onMessage(message: SourceMessage): void;
}

export interface Consuming {
  /** Resolves with the reason when no more messages will arrive. */
  readonly ended: Promise<Error>;
  /** Asks the source. Undefined: it cannot tell before the first acknowledgement. */
  position(): Promise<StreamPosition | undefined>;
  /** The number of messages that any leader has left, and that are still unacknowledged. */
  left(): number;
  stop(): void;
}

export interface MessageSources {
  readonly names: readonly string[];
  /** Without a connection. @throws Error that names a missing or invalid file of this source */
  checkFiles(source: string): void;
  /**
   * At most `limits.sourceMessages` are unacknowledged at a time, besides those that were left.
   * Rejects if the stream cannot be reached, or would deliver nothing.
   * @throws BatonError `not-found` if the source has no such stream
   */
  consume(consumer: SourceConsumer, reader: SourceReader): Promise<Consuming>;
  /** Deletes the consumer, and with it its position. */
  forget(consumer: SourceConsumer): Promise<void>;
}
