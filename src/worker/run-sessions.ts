/** The runs and release commands of a worker, and the leader's sealed requests for them. */
import type { CreateSandbox } from '../core/model/command.ts';
import type { TaskEnd, TaskReply } from '../core/model/task.ts';
import { BatonError } from '../lib/errors.ts';
import type { SandboxId } from '../lib/ids.ts';
import type { Timer } from '../ports/system.ts';
import { decodeTaskRequest, encodeTaskReply, SEALED } from '../wire/task-codec.ts';
import type { WorkerPorts } from './config.ts';
import { RunSession } from './run-session.ts';

/** A client that was cut off asks for the end of its command within this time. */
const REMEMBERED_MS = 600_000;
const UNKNOWN: TaskReply = { isKnown: false, inputSeq: 0, outputAt: 0, output: [] };

export class RunSessions {
  readonly #ports: Pick<WorkerPorts, 'clock' | 'opener'>;
  readonly #stop: (sandbox: SandboxId) => void;
  readonly #sessions = new Map<SandboxId, RunSession>();
  readonly #expiries = new Map<SandboxId, Timer>();

  constructor(ports: Pick<WorkerPorts, 'clock' | 'opener'>, stop: (sandbox: SandboxId) => void) {
    this.#ports = ports;
    this.#stop = stop;
  }

  /** Undefined: the sandbox is neither a run nor a release command. */
  open({ sandbox, task }: CreateSandbox): RunSession | undefined {
    if (task?.request === undefined) return undefined;
    const session = new RunSession(task, task.request, this.#ports.clock, () => this.#stop(sandbox));
    this.#sessions.set(sandbox, session);
    return session;
  }

  get(sandbox: SandboxId): RunSession | undefined {
    return this.#sessions.get(sandbox);
  }

  /** @returns the end as the leader is to report it */
  ended(sandbox: SandboxId, end: TaskEnd): TaskEnd {
    const session = this.#sessions.get(sandbox);
    if (session === undefined) return end;
    const forget = (): void => {
      session.close();
      this.#sessions.delete(sandbox);
      this.#expiries.delete(sandbox);
    };
    if (!this.#expiries.has(sandbox))
      this.#expiries.set(sandbox, this.#ports.clock.after(REMEMBERED_MS, forget));
    return session.ended(end);
  }

  /** @throws BatonError if the request cannot be read */
  async exchange(sealed: Uint8Array): Promise<Uint8Array> {
    const { opener } = this.#ports;
    if (opener === undefined) throw new BatonError('unsupported', 'this worker has no sealing key');
    const request = decodeTaskRequest(opener.open(SEALED.request, sealed));
    const session = this.#sessions.get(request.sandbox);
    const reply = session?.admits(request) === true ? await session.exchange(request) : UNKNOWN;
    return opener.sealReply(sealed, SEALED.reply(request.sandbox), encodeTaskReply(reply));
  }

  close(): void {
    for (const timer of this.#expiries.values()) timer.cancel();
    for (const session of this.#sessions.values()) session.close();
  }
}
