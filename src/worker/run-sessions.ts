/**
 * The sessions (run-session.ts) of the commands that run in a worker's sandboxes: one-off runs that users
 * start, and release commands, which are a step of a deployment. A session buffers its command's output and
 * exit status, for which a client asks through the leader.
 *
 * sandbox-runner.ts opens and ends the sessions, and worker.ts passes on the leader's requests, which are
 * sealed (encrypted) for this worker. A session outlives its sandbox for a while, so that a client can still
 * read it.
 */
import type { CreateSandbox } from '../core/model/messages/command.ts';
import type { TaskEnd, TaskReply } from '../core/model/task.ts';
import { BatonError } from '../lib/errors.ts';
import type { SandboxId } from '../lib/ids.ts';
import { limits } from '../lib/limits.ts';
import type { Timer } from '../ports/system.ts';
import { decodeTaskRequest, encodeTaskReply, SEALED } from '../wire/task-codec.ts';
import type { WorkerPorts } from './config.ts';
import { RunSession } from './run-session.ts';

/**
 * An ended command is remembered for up to this time, in which a client that was cut off can ask for its end.
 */
const REMEMBERED_MS = 600_000;
/** The reply if there is no such session, or the request may not access it. */
const UNKNOWN: TaskReply = { isKnown: false, inputSeq: 0, outputAt: 0, output: [] };

export class RunSessions {
  readonly #ports: Pick<WorkerPorts, 'clock' | 'opener'>;
  readonly #stop: (sandbox: SandboxId) => void;
  readonly #sessions = new Map<SandboxId, RunSession>();
  /** The expiry timers of the commands that have ended, grouped by function and kind, oldest first. */
  readonly #ended = new Map<string, Map<SandboxId, Timer>>();

  constructor(ports: Pick<WorkerPorts, 'clock' | 'opener'>, stop: (sandbox: SandboxId) => void) {
    this.#ports = ports;
    this.#stop = stop;
  }

  /** Creates a session, or returns undefined if the sandbox is neither a run nor a release command. */
  open({ sandbox, task }: CreateSandbox): RunSession | undefined {
    if (task?.request === undefined) return undefined;
    const session = new RunSession(task, task.request, this.#ports.clock, () => this.#stop(sandbox));
    this.#sessions.set(sandbox, session);
    return session;
  }

  get(sandbox: SandboxId): RunSession | undefined {
    return this.#sessions.get(sandbox);
  }

  /** Notes the end of a sandbox, and returns that end as the leader is to report it. */
  ended(sandbox: SandboxId, end: TaskEnd): TaskEnd {
    const session = this.#sessions.get(sandbox);
    if (session === undefined) return end;
    const group = `${session.task.function} ${session.task.kind}`;
    const expiries = this.#ended.get(group) ?? new Map<SandboxId, Timer>();
    if (expiries.has(sandbox)) return session.ended(end);
    // Each session may buffer `limits.runOutputBytes`, so the number of ended sessions in a group is limited.
    // A session that no client needs is removed first, and otherwise the oldest.
    if (expiries.size >= limits.rememberedRuns) {
      const ids = [...expiries.keys()];
      this.#forget(group, ids.find((id) => this.#sessions.get(id)?.isDone) ?? ids[0] ?? sandbox);
    }
    const expiry = this.#ports.clock.after(REMEMBERED_MS, () => this.#forget(group, sandbox));
    this.#ended.set(group, expiries.set(sandbox, expiry));
    return session.ended(end);
  }

  #forget(group: string, sandbox: SandboxId): void {
    const expiries = this.#ended.get(group);
    expiries?.get(sandbox)?.cancel();
    expiries?.delete(sandbox);
    if (expiries?.size === 0) this.#ended.delete(group);
    this.#sessions.get(sandbox)?.close();
    this.#sessions.delete(sandbox);
  }

  /**
   * Carries out a sealed request of the leader, and returns the sealed reply.
   * @throws BatonError if the request cannot be read
   */
  async exchange(sealed: Uint8Array): Promise<Uint8Array> {
    const { opener } = this.#ports;
    if (opener === undefined) throw new BatonError('unsupported', 'this worker has no sealing key');
    const request = decodeTaskRequest(opener.open(SEALED.request, sealed));
    const session = this.#sessions.get(request.sandbox);
    const reply = session?.admits(request) === true ? await session.exchange(request) : UNKNOWN;
    return opener.sealReply(sealed, SEALED.reply(request.sandbox), encodeTaskReply(reply));
  }

  close(): void {
    for (const expiries of this.#ended.values()) for (const timer of expiries.values()) timer.cancel();
    for (const session of this.#sessions.values()) session.close();
  }
}
