/**
 * Decides when a read or write of this process is sent to the queue. NATS has no flow control between its
 * servers: each record crosses their routes up to three times, all other traffic waits behind it, and a route
 * whose pong is 4 s late is closed (`processPingTimer` in client.go). So operations wait here, where
 * functions can take turns, and where one that is given up has certainly had no effect.
 */
import { limits } from '../../lib/limits.ts';
import { unsent } from '../../lib/unsent.ts';
import { ByteWindow, TOO_MANY } from './byte-window.ts';
import { FairShare, uidOfKey } from './fair-share.ts';
import { REQUEST_TIMEOUT_MS } from './requests.ts';
import { Windows } from './windows.ts';

/** A record arrives in base64. */
const READ_FACTOR = 4 / 3;
/**
 * The server disconnects a client for which more than `max_pending` (64 MiB) waits. It counts a batch until
 * all of it is written, and the next reads come on top, so half of that may be asked for at once.
 */
const PENDING_BYTES = 33_554_432;
const MAX_READS = Math.floor(PENDING_BYTES / (limits.callRecordBytes * READ_FACTOR));
const MAX_ESTIMATES = 1_024;
const POSTPONED = Symbol('postponed');

export class FlowControl {
  /** Two windows, so that a small record never waits for the turn of a large one. */
  readonly #large = new ByteWindow();
  readonly #small = new ByteWindow();
  readonly #writeShare = new FairShare();
  /** Separate, because reads also wait for `#reads`, which anonymous callers can fill. */
  readonly #readShare = new FairShare();
  readonly #reads = new Windows(() => MAX_READS);
  /** The expected size of a read, for the functions whose recent records were large. */
  readonly #estimates = new Map<string, number>();

  /** @throws BatonError of lib/unsent.ts if `send` was not called */
  write<T>(key: string, bytes: number, send: () => Promise<T>): Promise<T> {
    const uid = uidOfKey(key) ?? '';
    const turn = { lane: uid, bytes: () => bytes, untilMs: performance.now() + REQUEST_TIMEOUT_MS };
    if (bytes <= limits.smallRecordBytes)
      return this.#writeShare.run(key, () => unlessLate(turn.untilMs, () => this.#small.run(turn, send)));
    this.#expect(uid, bytes);
    return this.#large.run(turn, send);
  }

  /** The size of a record is known only afterwards, so the function's recent records stand in for it. */
  async read<T extends { readonly body: Uint8Array }>(
    filter: string,
    send: () => Promise<T | undefined>,
  ): Promise<T | undefined> {
    const uid = uidOfKey(filter) ?? '';
    const untilMs = performance.now() + REQUEST_TIMEOUT_MS;
    const measured = async (): Promise<T | undefined> => {
      const record = await send();
      this.#expect(uid, record?.body.length ?? 0);
      return record;
    };
    // Decided at its turn: the reads before it may have found large records.
    const ifSmall = (): Promise<T | undefined | typeof POSTPONED> =>
      this.#estimates.has(uid) ? Promise.resolve(POSTPONED) : unlessLate(untilMs, measured);
    const small = await this.#readShare.run(filter, () => this.#reads.run('', ifSmall));
    if (small !== POSTPONED) return small;
    const bytes = (): number => Math.ceil((this.#estimates.get(uid) ?? 0) * READ_FACTOR);
    return this.#large.run({ lane: `${uid} reads`, bytes, untilMs }, () =>
      this.#reads.run('', () => unlessLate(untilMs + REQUEST_TIMEOUT_MS, measured)),
    );
  }

  /** An estimate rises at once, and halves with each smaller record. */
  #expect(uid: string, bytes: number): void {
    const estimate = Math.max(bytes, (this.#estimates.get(uid) ?? 0) / 2);
    this.#estimates.delete(uid);
    if (estimate <= limits.smallRecordBytes) return;
    this.#estimates.set(uid, estimate);
    const [oldest = uid] = this.#estimates.keys();
    if (this.#estimates.size > MAX_ESTIMATES) this.#estimates.delete(oldest);
  }
}

/** So an operation ends within a few timeouts, however many wait for a silent server. */
function unlessLate<T>(untilMs: number, send: () => Promise<T>): Promise<T> {
  return performance.now() > untilMs ? Promise.reject(unsent('failed', TOO_MANY)) : send();
}
