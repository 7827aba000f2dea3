/**
 * One run or release command on its worker: the wait for `begin`, its timers, its input and output, and its end. All of that is here and not
 * in the leader, so a failover loses nothing.
 */
import type {
  InputChunk,
  OutputChunk,
  Task,
  TaskEnd,
  TaskOrigin,
  TaskReply,
  TaskRequest,
} from '../core/model/task.ts';
import { TaskOutput } from '../core/worker/task-output.ts';
import { TIMEOUT_STATUS } from '../lib/formats.ts';
import { limits } from '../lib/limits.ts';
import { durationText } from '../lib/quantities.ts';
import type { TaskStreams } from '../ports/sandbox-driver.ts';
import type { Clock, Timer } from '../ports/system.ts';

/** A request that finds nothing to do is answered after this long. */
const POLL_MS = 5_000;
/** A call costs more than its bytes, so a reply with this much output waits briefly until it is full. */
const BULK = { bytes: 16_384, waitMs: 10 } as const;
const ENCODER = new TextEncoder();

export class RunSession {
  readonly task: Task;
  readonly #origin: TaskOrigin;
  readonly #clock: Clock;
  readonly #stop: () => void;
  readonly #output = new TaskOutput();
  /** Each is called after every change. */
  readonly #waiters = new Set<() => void>();
  #phase: 'new' | 'held' | 'begun' = 'new';
  #streams: TaskStreams | undefined;
  #openOutputs = 0;
  #inputSeq = 0;
  #isWriting = false;
  /** Nobody will read its output. */
  #isAbandoned = false;
  /** Why this worker has stopped it. */
  #verdict: Omit<TaskEnd, 'log'> | undefined;
  #end: TaskEnd | undefined;
  #wasRead = false;
  #timeout: Timer | undefined;
  #patience: Timer | undefined;

  /** @param stop ends its sandbox, whether or not that has started */
  constructor(task: Task, origin: TaskOrigin, clock: Clock, stop: () => void) {
    this.task = task;
    this.#origin = origin;
    this.#clock = clock;
    this.#stop = stop;
  }

  /** No client needs it any more, except for a retry. */
  get isDone(): boolean {
    return this.#wasRead || this.#isAbandoned || !this.#origin.isAttached;
  }

  admits({ function: name, token }: TaskRequest): boolean {
    return name === this.task.function && (!this.#origin.isAttached || token === this.#origin.token);
  }

  /** Resolves when the command may begin, or is canceled. */
  async hold(): Promise<void> {
    if (this.#phase !== 'new') return;
    this.#phase = 'held';
    this.#expect('no leader confirmed it');
    await this.#until(() => this.#phase !== 'held');
  }

  /** The core no longer wants it, so it does not start. */
  cancel(): void {
    this.#phase = 'begun';
    this.#changed();
  }

  attach(streams: TaskStreams): void {
    this.#streams = streams;
    this.#openOutputs = 2;
    void this.#pump('stdout', streams.stdout);
    void this.#pump('stderr', streams.stderr);
    this.#changed();
  }

  /** A line for the logs. The client of a release command gets it too, but must not delay it. */
  onLine(stream: OutputChunk['stream'], text: string): void {
    if (this.task.kind !== 'release') return;
    if (this.#output.isFull) this.#output.discardOldest();
    this.#output.add({ stream, data: ENCODER.encode(`${text}\n`) });
    this.#changed();
  }

  /** @returns the end as the leader is to report it */
  ended(end: TaskEnd): TaskEnd {
    this.#timeout?.cancel();
    if (this.#streams === undefined) this.#patience?.cancel();
    this.#end ??= { ...end, ...this.#verdict };
    this.#changed();
    return this.#end;
  }

  close(): void {
    this.#timeout?.cancel();
    this.#patience?.cancel();
    this.#abandon();
  }

  async exchange({ begin, readAt, awaitsEnd, input, size }: TaskRequest): Promise<TaskReply> {
    if (begin === true) this.#begin();
    if (size !== undefined && (await this.#until(() => this.#hasStarted(), POLL_MS)))
      this.#streams?.resize(size);
    if (input !== undefined) await this.#write(input);
    if (awaitsEnd === true) await this.#until(() => this.#end !== undefined, POLL_MS);
    if (readAt === undefined)
      return { isKnown: true, inputSeq: this.#inputSeq, outputAt: 0, output: [], end: this.#end };
    if (this.#origin.isAttached && !this.#isAbandoned) {
      this.#expect('its client is gone');
      this.#output.discardBefore(readAt);
      this.#changed();
    }
    await this.#until(() => this.#output.end > readAt || this.#isOver(), POLL_MS);
    if (this.#output.bytes >= BULK.bytes)
      await this.#until(() => this.#output.bytes >= limits.runChunkBytes || this.#isOver(), BULK.waitMs);
    const { at, chunks } = this.#output.read(readAt);
    const end = this.#isOver() && at + chunks.length === this.#output.end ? this.#end : undefined;
    if (end !== undefined) this.#wasRead = true;
    return { isKnown: true, inputSeq: this.#inputSeq, outputAt: at, output: chunks, end };
  }

  #hasStarted(): boolean {
    return this.#streams !== undefined || this.#end !== undefined;
  }

  #isOver(): boolean {
    return this.#end !== undefined && this.#openOutputs === 0;
  }

  #begin(): void {
    if (this.#phase !== 'held' || this.#verdict !== undefined) return;
    this.#phase = 'begun';
    this.#patience?.cancel();
    if (this.#origin.isAttached) this.#expect('its client is gone');
    const { timeoutMs } = this.#origin;
    const verdict = { reason: `timed out after ${durationText(timeoutMs)}`, exitStatus: TIMEOUT_STATUS };
    this.#timeout = this.#clock.after(timeoutMs, () => this.#giveUp(verdict));
    this.#changed();
  }

  #expect(reason: string): void {
    this.#patience?.cancel();
    this.#patience = this.#clock.after(limits.runClientMs, () => {
      this.#giveUp({ reason });
      this.#abandon();
    });
  }

  #giveUp(verdict: Omit<TaskEnd, 'log'>): void {
    if (this.#end !== undefined) return;
    this.#verdict ??= verdict;
    this.#stop();
  }

  /** The output is still read and discarded, so that the command can write during its shutdown. */
  #abandon(): void {
    this.#isAbandoned = true;
    this.#output.discardBefore(this.#output.end);
    if (this.#end !== undefined) this.#streams?.close();
    this.#changed();
  }

  async #pump(stream: OutputChunk['stream'], source: AsyncIterable<Uint8Array>): Promise<void> {
    try {
      for await (const data of source) {
        for (let at = 0; at < data.length; at += limits.runChunkBytes / 4)
          this.#output.add({ stream, data: data.subarray(at, at + limits.runChunkBytes / 4) });
        if (this.#isAbandoned) this.#output.discardBefore(this.#output.end);
        this.#changed();
        await this.#until(() => !this.#output.isFull);
      }
    } catch {
      // The streams were closed.
    }
    this.#openOutputs--;
    this.#changed();
  }

  /** Accepts the next chunk once the command has taken the one before. */
  async #write({ seq, data, isLast }: InputChunk): Promise<void> {
    await this.#until(() => seq <= this.#inputSeq || (this.#hasStarted() && !this.#isWriting), POLL_MS);
    if (seq !== this.#inputSeq + 1 || !this.#hasStarted() || this.#isWriting) return;
    this.#inputSeq = seq;
    if (this.#streams === undefined) return;
    this.#isWriting = true;
    void this.#streams.write(data, isLast).then(() => {
      this.#isWriting = false;
      return this.#changed();
    });
  }

  #changed(): void {
    for (const waiter of this.#waiters) waiter();
  }

  /** @returns false: the time has passed */
  #until(holds: () => boolean, timeoutMs?: number): Promise<boolean> {
    if (holds()) return Promise.resolve(true);
    return new Promise((resolve) => {
      const finish = (): void => {
        timer?.cancel();
        this.#waiters.delete(waiter);
        resolve(holds());
      };
      const waiter = (): void => (holds() ? finish() : undefined);
      const timer = timeoutMs === undefined ? undefined : this.#clock.after(timeoutMs, finish);
      this.#waiters.add(waiter);
    });
  }
}
