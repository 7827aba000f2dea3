/** Repeats a few messages while their owner sends nothing, even if the owner's thread is blocked. */
export interface KeepAliveMessage {
  readonly subject: string;
  readonly payload: Uint8Array;
}

export interface KeepAlive {
  /** Replaces the messages. */
  set(messages: readonly KeepAliveMessage[]): void;
  /** The owner has just published a message itself. */
  postpone(): void;
}
