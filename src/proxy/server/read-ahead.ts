/**
 * Decides how many bytes an HTTP/2 response (h2-inbound.ts) may queue beyond Node's high-water mark. A larger
 * queue is sent in fewer writes, which saves CPU. Only a caller that reads promptly gets one, because a slow
 * caller must empty the queue within its timeout.
 */

/**
 * The bytes that the responses of a connection share equally. Each pauses after the write that reaches its
 * share. That keeps them within Node's memory limit for the connection (`maxSessionMemory`).
 */
const MAX_BYTES = 262_144;
/** A caller reads promptly if a full queue drains within this time. */
const PROMPT_MS = 50;

export class ReadAhead {
  readonly #openStreams: { readonly size: number };
  /**
   * The bytes that have drained promptly since the last slow drain. The response may queue up to this amount.
   */
  #promptBytes = 0;
  #queuedBytes = 0;
  #fullSinceMs: number | undefined = undefined;

  constructor(openStreams: { readonly size: number }) {
    this.#openStreams = openStreams;
  }

  /**
   * Returns whether a further write may follow. Call this after a write that has passed the high-water mark.
   */
  onFull(queuedBytes: number, nowMs: number): boolean {
    this.#fullSinceMs ??= nowMs;
    this.#queuedBytes = queuedBytes;
    return queuedBytes < Math.min(this.#promptBytes, MAX_BYTES / this.#openStreams.size);
  }

  /**
   * Notes that the queue has emptied. A prompt drain raises the response's allowance, and a slow one resets
   * it.
   */
  onDrain(nowMs: number): void {
    const isPrompt = nowMs - (this.#fullSinceMs ?? nowMs) < PROMPT_MS;
    this.#promptBytes = isPrompt ? this.#promptBytes + this.#queuedBytes : 0;
    this.#fullSinceMs = undefined;
  }
}
