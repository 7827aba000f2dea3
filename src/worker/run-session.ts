/**
 * The worker's side of one command that runs in a sandbox of its own (ADR 58). The command is either a
 * one-off run that a user starts, or a release command, which runs as a step of a deployment. run-sessions.ts
 * creates the session, and sandbox-runner.ts starts the sandbox.
 *
 * The command starts only when the leader sends `begin`. The session then enforces its timeout, passes on its
 * input, and buffers its output and its end for the leader's requests (`exchange`). A run is attached if a
 * client reads its output through the leader, and it is stopped if that client stops asking. All this state
 * is here and not in the leader, so a failover loses nothing.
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

/** The longest time for which a request waits for one thing, such as output or the command's end. */
const POLL_MS = 5_000;
/**
 * Once `bytes` of output are buffered, a reply waits up to `waitMs` for more. Each request has a fixed cost,
 * so large output is cheaper in fewer and fuller replies.
 */
const BULK = { bytes: 16_384, waitMs: 10 } as const;
const ENCODER = new TextEncoder();

export class RunSession {
  readonly task: Task;
  readonly #origin: TaskOrigin;
  readonly #clock: Clock;
  readonly #stop: () => void;
  readonly #output = new TaskOutput();
  /** The callbacks of `#until`. Each is called after every change. */
  readonly #waiters = new Set<() => void>();
  /** `created` means that `hold` waits for the leader's `begin`. `begun` means that this wait is over. */
  #phase: 'new' | 'created' | 'begun' = 'new';
  #streams: TaskStreams | undefined;
  /** The number of output streams (stdout and stderr) that have not ended. */
  #openOutputs = 0;
  /** The number of the last chunk of input that was accepted. */
  #inputSeq = 0;
  #isWriting = false;
  /** Whether nobody will read the output any more. */
  #isAbandoned = false;
  /** The reason why this worker has stopped the command, if it has. */
  #verdict: Omit<TaskEnd, 'log'> | undefined;
  #end: TaskEnd | undefined;
  /** Whether a reply has delivered the last output together with the command's end. */
  #wasRead = false;
  #timeout: Timer | undefined;
  /**
   * The timer that stops the command if the leader's `begin`, or an attached client's next read, does not
   * come.
   */
  #patience: Timer | undefined;

  /** @param stop ends the command's sandbox, whether or not that has started */
  constructor(task: Task, origin: TaskOrigin, clock: Clock, stop: () => void) {
    this.task = task;
    this.#origin = origin;
    this.#clock = clock;
    this.#stop = stop;
  }

  /** Whether no client needs the session any more, except for a retry. */
  get isDone(): boolean {
    return this.#wasRead || this.#isAbandoned || !this.#origin.isAttached;
  }

  /** Whether the request is for this function and, for an attached run, from the token that started it. */
  admits({ function: name, token }: TaskRequest): boolean {
    return name === this.task.function && (!this.#origin.isAttached || token === this.#origin.token);
  }

  /** Waits before the sandbox starts, until the leader sends `begin` or `cancel` is called. */
  async hold(): Promise<void> {
    if (this.#phase !== 'new') return;
    this.#phase = 'created';
    this.#expect('no leader confirmed it');
    await this.#until(() => this.#phase !== 'created');
  }

  /** Ends the wait of `hold`, because the worker is killing the sandbox. The command then does not start. */
  cancel(): void {
    this.#phase = 'begun';
    this.#changed();
  }

  /** Takes the input and output streams of the started command, and begins to read its output. */
  attach(streams: TaskStreams): void {
    this.#streams = streams;
    this.#openOutputs = 2;
    void this.#pump('stdout', streams.stdout);
    void this.#pump('stderr', streams.stderr);
    this.#changed();
  }

  /**
   * Takes a line of the sandbox's log, and adds it to the output if this is a release command. A slow client
   * must not delay that command, so the oldest output is dropped when the buffer is full.
   */
  onLine(stream: OutputChunk['stream'], text: string): void {
    if (this.task.kind !== 'release') return;
    if (this.#output.isFull) this.#output.discardOldest();
    this.#output.add({ stream, data: ENCODER.encode(`${text}\n`) });
    this.#changed();
  }

  /**
   * Records the command's end, and returns it as the leader is to report it: with this worker's reason, if it
   * has stopped the command.
   */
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

  /**
   * Carries out one request of the leader. This is a long poll: it may wait for output or for the end.
   * `readAt` is the number of the first output chunk that the client lacks, and `size` is that of the
   * client's terminal.
   */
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
    if (this.#phase !== 'created' || this.#verdict !== undefined) return;
    this.#phase = 'begun';
    this.#patience?.cancel();
    if (this.#origin.isAttached) this.#expect('its client is gone');
    const { timeoutMs } = this.#origin;
    const verdict = { reason: `timed out after ${durationText(timeoutMs)}`, exitStatus: TIMEOUT_STATUS };
    this.#timeout = this.#clock.after(timeoutMs, () => this.#giveUp(verdict));
    this.#changed();
  }

  /** Stops and abandons the command with this reason, unless the timer is restarted or cancelled in time. */
  #expect(reason: string): void {
    this.#patience?.cancel();
    this.#patience = this.#clock.after(limits.runClientMs, () => {
      this.#giveUp({ reason });
      this.#abandon();
    });
  }

  /** Stops the command, unless it has ended, and records the reason to report. */
  #giveUp(verdict: Omit<TaskEnd, 'log'>): void {
    if (this.#end !== undefined) return;
    this.#verdict ??= verdict;
    this.#stop();
  }

  /**
   * Gives up the output. It is still read and discarded, so that the command can write during its shutdown.
   */
  #abandon(): void {
    this.#isAbandoned = true;
    this.#output.discardBefore(this.#output.end);
    if (this.#end !== undefined) this.#streams?.close();
    this.#changed();
  }

  /** Copies one output stream into the buffer, and pauses while that is full. */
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

  /**
   * Accepts the next chunk of input once the command has taken the one before. A repeated chunk is ignored.
   */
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

  /** Waits until the condition is true, and resolves to false if the time passes first. */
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
