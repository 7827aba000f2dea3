/** The user's own NATS servers, from whose streams triggers read. */
export interface SourceConsumer {
  readonly source: string;
  readonly stream: string;
  /** Unique within the cluster. The source keeps the position under this name. */
  readonly name: string;
  /** Undefined: all messages. A consumer that exists with another one is changed, and keeps its position. */
  readonly subject: string | undefined;
  /** Where a consumer that does not exist yet begins. */
  readonly start: 'first' | 'new';
}

export interface SourceMessage {
  readonly subject: string;
  readonly seq: number;
  /** When the stream stored it. A stream that was created anew repeats sequence numbers, but not this. */
  readonly timestamp: string;
  readonly headers: readonly (readonly [name: string, value: string])[];
  readonly body: Uint8Array;
  /** Best effort: without it, the message is delivered again after a few seconds. */
  ack(): void;
  /** Postpones that second delivery. */
  extend(): void;
}

export interface Consuming {
  /** Resolves with the reason when no more messages will arrive. */
  readonly ended: Promise<Error>;
  stop(): void;
}

export interface MessageSources {
  readonly names: readonly string[];
  /** Without a connection. @throws Error that names a missing or invalid file of this source */
  checkFiles(source: string): void;
  /** At most `limits.sourceMessages` are unacknowledged at a time. Rejects if the source or the stream cannot be reached. */
  consume(consumer: SourceConsumer, onMessage: (message: SourceMessage) => void): Promise<Consuming>;
  /** Deletes the consumer, and with it its position. */
  forget(consumer: SourceConsumer): Promise<void>;
}
