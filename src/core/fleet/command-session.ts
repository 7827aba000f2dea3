/**
 * The leader's queue of commands to one incarnation (run of the process) of one worker. NATS may lose
 * messages, so commands are numbered from 1, and sent again until a heartbeat acknowledges them. Only a
 * bounded window is unacknowledged at a time, and the rest waits in the backlog. The worker applies each
 * number once, so a repeated create starts no second sandbox.
 */
import { assert } from '../../lib/assert.ts';
import { limits } from '../../lib/limits.ts';
import type { CommandEnvelope, WorkerCommand } from '../model/messages/command.ts';
import type { Fence, Incarnation } from '../model/fence.ts';

/**
 * A command without effect. It takes the place of one that was given up, so that the numbers stay contiguous.
 */
const NOTHING: WorkerCommand = { kind: 'forget-artifacts', digests: [] };
const RESEND_MS = 150;
const RESEND_MAX_MS = 2_000;

export class CommandSession {
  readonly #fence: Fence;
  readonly incarnation: Incarnation;
  #nextSeq = 1;
  /** The commands that are sent and not acknowledged, oldest first. */
  #window: CommandEnvelope[] = [];
  #backlog: WorkerCommand[] = [];
  #resendAtMs: number = Number.POSITIVE_INFINITY;
  #resendMs = RESEND_MS;

  constructor(fence: Fence, incarnation: Incarnation) {
    this.#fence = fence;
    this.incarnation = incarnation;
  }

  get waiting(): number {
    return this.#window.length + this.#backlog.length;
  }

  /**
   * Queues a command, and returns the number that it will carry. If the backlog is full, it queues nothing
   * and returns 0.
   */
  submit(command: WorkerCommand): number {
    if (this.#backlog.length >= limits.commandBacklog) return 0;
    this.#backlog.push(command);
    return this.#nextSeq + this.#backlog.length - 1;
  }

  /** Call this when the worker has applied all commands up to this number. */
  acknowledge(seq: number): void {
    assert(seq < this.#nextSeq, `a worker acknowledges command ${seq}, which was never sent`);
    const before = this.#window.length;
    while (this.#window.length > 0 && (this.#window[0]?.seq ?? 0) <= seq) this.#window.shift();
    if (this.#window.length === before) return;
    this.#resendMs = RESEND_MS;
    this.#resendAtMs = Number.POSITIVE_INFINITY;
  }

  /**
   * Call this when the worker counts as dead. The leader starts the sandboxes of pending `create` commands
   * elsewhere, and decides on pending stops anew if the worker comes back. So each `create` becomes a `kill`
   * of the same sandbox, under the same number. A worker that has not applied the `create` then never starts
   * the sandbox, and one that has ignores the repeated number.
   */
  giveUp(): void {
    const giveUp = (command: WorkerCommand): WorkerCommand => {
      if (command.kind === 'create') return { kind: 'kill', sandbox: command.sandbox };
      return command.kind === 'kill' || command.kind === 'drain' ? NOTHING : command;
    };
    this.#window = this.#window.map((envelope) => ({ ...envelope, command: giveUp(envelope.command) }));
    this.#backlog = this.#backlog.map(giveUp);
  }

  /** Whether `seq` could acknowledge a command of this session. */
  hasSent(seq: number): boolean {
    return seq < this.#nextSeq;
  }

  /**
   * Returns the commands to send: new ones as far as the window allows, and the whole window again if the
   * resend interval has passed.
   */
  take(nowMs: number): CommandEnvelope[] {
    const out = nowMs >= this.#resendAtMs ? this.#window.slice() : [];
    if (out.length > 0) {
      this.#resendMs = Math.min(2 * this.#resendMs, RESEND_MAX_MS);
      this.#resendAtMs = nowMs + this.#resendMs;
    }
    while (this.#backlog.length > 0 && this.#window.length < limits.commandWindow) {
      const command = this.#backlog.shift();
      assert(command !== undefined, 'the backlog is not empty');
      const envelope = { fence: this.#fence, incarnation: this.incarnation, seq: this.#nextSeq++, command };
      this.#window.push(envelope);
      out.push(envelope);
    }
    if (this.#window.length > 0 && this.#resendAtMs === Number.POSITIVE_INFINITY) {
      this.#resendAtMs = nowMs + this.#resendMs;
    }
    return out;
  }

  /** When unacknowledged commands are next sent again. */
  get nextDueMs(): number {
    return this.#window.length === 0 ? Number.POSITIVE_INFINITY : this.#resendAtMs;
  }
}
