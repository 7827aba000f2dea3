/**
 * Sandboxes that take time to start and do nothing: for scale tests and the simulator, many in one process.
 */
import { KILLED_AFTER_DRAIN, processExit, type DescribedExit } from '../../core/model/messages/exit.ts';
import { assert } from '../../lib/assert.ts';
import { BatonError, explain } from '../../lib/errors.ts';
import type { SandboxId } from '../../lib/ids.ts';
import type { SandboxAddress } from '../../core/model/sandbox.ts';
import type { Task } from '../../core/model/task.ts';
import { sleep } from '../../lib/waiting.ts';
import type {
  LogLine,
  ResumeRequest,
  SandboxExit,
  SandboxDriver,
  StartedSandbox,
  StartRequest,
} from '../../ports/sandbox-driver.ts';
import type { Clock, Random, Timer } from '../../ports/system.ts';
import { Echo } from './echo.ts';

export interface SimulatedOptions {
  /**
   * Mean of an exponential distribution above half of it, so that a start is never free and sometimes slow.
   */
  readonly startMs: number;
  /** How long a drained sandbox takes to go, once no request runs. */
  readonly drainMs: number;
  readonly clock: Clock;
  readonly random: Random;
  /** Answers requests; undefined: connections to the sandboxes' addresses are refused. */
  readonly server: SimulatedServer | undefined;
  /**
   * Called when the command of a task begins. By default, a process runs until it is stopped, and any other
   * command succeeds at once.
   */
  readonly commandOf?: (sandbox: SandboxId, task: Task) => SimulatedCommand;
}

/** An attached run copies its input to its output first. */
export interface SimulatedCommand {
  /** Until it exits by itself. Undefined: it never does. */
  readonly takesMs: number | undefined;
  readonly exitStatus?: number;
  /** From SIGTERM to its exit. Default: `drainMs`. */
  readonly stopMs?: number;
  /** It prints them just before it exits by itself. */
  readonly lines?: readonly string[];
  readonly onExit?: (reason: string) => void;
}

export interface SimulatedServer {
  open(request: StartRequest): Promise<SandboxAddress>;
  isBusy(sandbox: SandboxId): boolean;
  /**
   * The sandbox keeps its address while it is paused. It is always named by the id under which it was opened.
   */
  setPaused?(sandbox: SandboxId, isPaused: boolean): void;
  close(sandbox: SandboxId): void;
  closeAll(): Promise<void>;
}

/** A sandbox that has started, as its server knows it. A resume changes neither field. */
interface Opened {
  readonly id: SandboxId;
  readonly address: SandboxAddress;
}

export class SimulatedDriver implements SandboxDriver {
  readonly name = 'simulated';
  readonly isolation = 'nothing runs';
  readonly isolates: boolean = true;
  readonly needsArtifacts = false;
  readonly #options: SimulatedOptions;
  /** Present from the start's beginning to the exit. */
  readonly #sandboxes = new Map<SandboxId, Timer | undefined>();
  readonly #opened = new Map<SandboxId, Opened>();
  readonly #commands = new Map<SandboxId, SimulatedCommand & { readonly streams: Echo | undefined }>();
  #onExit: (exit: SandboxExit) => void = () => undefined;
  #onLog: (line: LogLine) => void = () => undefined;

  constructor(options: SimulatedOptions) {
    this.#options = options;
  }

  prepare(): Promise<void> {
    return Promise.resolve();
  }

  async start(request: StartRequest): Promise<StartedSandbox> {
    const { clock, startMs, random, server } = this.#options;
    const { sandbox, task } = request;
    assert(!this.#sandboxes.has(sandbox), 'a sandbox is started once');
    const takesMs = startMs / 2 - (startMs / 2) * Math.log(1 - random.float());
    this.#sandboxes.set(sandbox, undefined);
    // A timer takes a millisecond at least.
    if (takesMs > 0) await sleep(clock, takesMs);
    this.#refuseEnded(sandbox);
    const stages = [{ name: 'start', micros: Math.round(takesMs * 1_000) }] as const;
    if (task !== undefined) return { address: '', pid: 0, stages, streams: this.#run(sandbox, task) };
    const address = server === undefined ? `unix:/simulated/${sandbox}` : await this.#open(server, request);
    this.#refuseEnded(sandbox);
    this.#opened.set(sandbox, { id: sandbox, address });
    return { address, pid: 0, stages };
  }

  #run(sandbox: SandboxId, task: Task): Echo | undefined {
    const { clock, commandOf } = this.#options;
    const command = commandOf?.(sandbox, task) ?? { takesMs: task.kind === 'process' ? undefined : 0 };
    const { takesMs, exitStatus = 0, lines = [] } = command;
    const exit = (): void => {
      for (const text of lines) this.#onLog({ sandbox, wallMs: clock.wall(), stream: 'stdout', text });
      this.crash(sandbox, processExit(exitStatus));
    };
    const exitLater = (): void => {
      const isRunning = this.#sandboxes.has(sandbox) && this.#sandboxes.get(sandbox) === undefined;
      if (isRunning && takesMs !== undefined) this.#sandboxes.set(sandbox, clock.after(takesMs, exit));
    };
    const streams = task.request?.isAttached === true ? new Echo(exitLater) : undefined;
    this.#commands.set(sandbox, { ...command, streams });
    if (streams === undefined) exitLater();
    return streams;
  }

  /** A start that fails is reported as an exit too. */
  async #open(server: SimulatedServer, request: StartRequest): Promise<SandboxAddress> {
    try {
      return await server.open(request);
    } catch (error) {
      this.#stop(request.sandbox, explain(error));
      throw error;
    }
  }

  #refuseEnded(sandbox: SandboxId): void {
    if (!this.#sandboxes.has(sandbox)) throw new BatonError('canceled', 'killed during startup');
  }

  drain(sandbox: SandboxId, graceMs: number): void {
    if (!this.#sandboxes.has(sandbox)) return;
    const { clock, drainMs, server } = this.#options;
    this.#sandboxes.get(sandbox)?.cancel();
    const { id } = this.#opened.get(sandbox) ?? { id: sandbox };
    server?.setPaused?.(id, false);
    const isKilled = graceMs < drainMs && !this.#commands.has(sandbox);
    const end = (): void => {
      if (graceMs > drainMs && server?.isBusy(id) === true) this.drain(sandbox, graceMs - drainMs);
      else this.#stop(sandbox, isKilled ? KILLED_AFTER_DRAIN : 'drained');
    };
    const stopMs = this.#commands.get(sandbox)?.stopMs ?? drainMs;
    this.#sandboxes.set(sandbox, clock.after(Math.min(graceMs, stopMs), end));
  }

  async pause(sandbox: SandboxId, graceMs: number): Promise<string | undefined> {
    const { clock, drainMs, server } = this.#options;
    await sleep(clock, drainMs);
    const opened = this.#opened.get(sandbox);
    if (opened === undefined || this.#sandboxes.get(sandbox) !== undefined) return 'it is stopping';
    if (server?.isBusy(opened.id) === true) {
      this.drain(sandbox, graceMs);
      return 'it has open connections';
    }
    server?.setPaused?.(opened.id, true);
    return undefined;
  }

  resume(paused: SandboxId, { sandbox }: ResumeRequest): Promise<StartedSandbox> {
    const opened = this.#opened.get(paused);
    if (opened === undefined) return Promise.reject(new BatonError('canceled', 'it has exited'));
    assert(!this.#sandboxes.has(sandbox), 'a sandbox is started once');
    this.#opened.delete(paused);
    this.#sandboxes.delete(paused);
    this.#opened.set(sandbox, opened);
    this.#sandboxes.set(sandbox, undefined);
    this.#options.server?.setPaused?.(opened.id, false);
    return Promise.resolve({ address: opened.address, pid: 0, stages: [{ name: 'resume', micros: 0 }] });
  }

  kill(sandbox: SandboxId): void {
    this.#stop(sandbox, 'killed');
  }

  #stop(sandbox: SandboxId, reason: string): void {
    this.crash(sandbox, { reason, exit: { cause: 'stopped' } });
  }

  /** Ends by itself. */
  crash(sandbox: SandboxId, { reason, exit }: DescribedExit = processExit(1)): void {
    if (!this.#sandboxes.has(sandbox)) return;
    this.#sandboxes.get(sandbox)?.cancel();
    this.#sandboxes.delete(sandbox);
    this.#options.server?.close(this.#opened.get(sandbox)?.id ?? sandbox);
    this.#opened.delete(sandbox);
    const command = this.#commands.get(sandbox);
    this.#commands.delete(sandbox);
    command?.streams?.close();
    command?.onExit?.(reason);
    this.#onExit({ sandbox, reason, exit, log: '', exitStatus: exit.status });
  }

  onExit(handler: (exit: SandboxExit) => void): void {
    this.#onExit = handler;
  }

  onLog(handler: (line: LogLine) => void): void {
    this.#onLog = handler;
  }

  async close(): Promise<void> {
    for (const sandbox of this.#sandboxes.keys()) this.#stop(sandbox, 'the worker stopped');
    await this.#options.server?.closeAll();
  }
}
