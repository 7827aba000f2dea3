/**
 * Polls the cluster: queries all replicas, as an operator would, and reads the logs of all processes. It
 * records leaders, violations of agreement (verifiers/agreement.ts), the fence under which each participant
 * acted, and the workers' sandboxes.
 */
import { systemClock } from '../src/os/clock.ts';
import { sleep } from '../src/lib/waiting.ts';
import type { Chronicle } from './histories/chronicle.ts';
import { ProcessLog, type LogLine } from './histories/process-log.ts';
import { WorkerRecord } from './histories/worker-record.ts';
import { LAUNCHED, type Stage } from './stage.ts';
import { Agreement } from './verifiers/agreement.ts';
import { FenceWitness, judgeFences, type SeenFence } from './verifiers/fence.ts';
import type { Verdict } from './verifiers/verdict.ts';

const EVERY_MS = 100;

export class Observer {
  /** By replica: the last term in which it was a candidate. */
  readonly candidacies: Map<string, number> = new Map();
  readonly agreement: Agreement = new Agreement();
  readonly fences: FenceWitness = new FenceWitness();
  /** Of each worker, as of the last look. */
  readonly workers: ReadonlyMap<string, WorkerRecord>;
  /** Replicas that answered the last query. */
  up: ReadonlySet<string> = new Set();
  /** Answers of replicas. */
  answers = 0;
  readonly #stage: Stage;
  readonly #chronicle: Chronicle;
  readonly #logs: ReadonlyMap<string, ProcessLog>;
  /** Of replicas and data planes: their logs may name a term that was not durable when they were killed. */
  readonly #starts = new Map<string, number>();
  /** Kinds of members that have not been seen to act yet. */
  readonly #unseen: Set<string>;
  #running: Promise<void> | undefined;
  #stopped = false;
  /** When the last poll began. */
  #lookedMs = 0;

  constructor(stage: Stage, chronicle: Chronicle) {
    this.#stage = stage;
    this.#chronicle = chronicle;
    this.workers = new Map(stage.ids('worker').map((id) => [id, new WorkerRecord()]));
    const spoken = stage.roster.everyone.filter(({ kind }) => kind !== 'nats');
    this.#logs = new Map(spoken.map(({ id }) => [id, new ProcessLog(stage.logPath(id))]));
    this.#unseen = new Set(spoken.map(({ kind }) => kind));
  }

  start(): void {
    this.#running = this.#watch();
    // `stop` reports the error. An unhandled rejection here would end the run without stopping its processes.
    this.#running.catch(() => undefined);
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#running;
    this.read();
  }

  async #watch(): Promise<void> {
    while (!this.#stopped && !this.#stage.signal.aborted) {
      const answered = (await this.#stage.statuses()).filter((status) => status !== undefined);
      this.up = new Set(answered.map(({ id }) => id));
      for (const { id, appliedIndex, stateHash } of answered)
        this.agreement.holds(id, appliedIndex, stateHash);
      this.answers += answered.length;
      this.read();
      await sleep(systemClock, EVERY_MS, this.#stage.signal);
    }
  }

  judgeFences(): Verdict {
    return judgeFences(this.fences, [...this.#unseen]);
  }

  /** Reads the lines that were written since the last poll. */
  read(): void {
    const beganMs = this.#chronicle.now();
    for (const { id, kind } of this.#stage.members)
      for (const line of this.#logs.get(id)?.read() ?? []) {
        if (kind === 'replica') this.#hearReplica(id, line);
        else if (kind === 'data-plane') this.#hearDataPlane(id, line);
        else if (kind === 'worker') this.#hearWorker(id, line);
      }
    for (const [id, record] of this.workers) if (this.#stage.pid(id) === undefined) record.begin();
    this.#lookedMs = beganMs;
  }

  #hearReplica(id: string, { message, fields, atWallMs }: LogLine): void {
    const term = Number(fields['term']);
    const incarnation = this.#incarnation(id, message);
    if (message === 'raft') this.#acted('replica', incarnation, { epoch: 1, term });
    if (fields['role'] === 'candidate') this.candidacies.set(id, term);
    if (!message.startsWith('leading')) return;
    this.agreement.leads(id, term);
    // The line was written since the last poll, even if its time says otherwise.
    const atMs = Math.max(this.#lookedMs, Math.min(this.#chronicle.now(), this.#chronicle.atWall(atWallMs)));
    this.#chronicle.led(id, term, atMs);
  }

  #hearDataPlane(id: string, { message, fields }: LogLine): void {
    const incarnation = this.#incarnation(id, message);
    if (message === 'fence accepted') this.#acted('data-plane', incarnation, fenceOf(fields));
  }

  #acted(kind: string, participant: string, fence: SeenFence): void {
    this.#unseen.delete(kind);
    this.fences.see(participant, fence);
  }

  #incarnation(id: string, message: string): string {
    if (message === LAUNCHED) this.#starts.set(id, (this.#starts.get(id) ?? 0) + 1);
    return `incarnation ${this.#starts.get(id) ?? 0} of ${id}`;
  }

  #hearWorker(id: string, line: LogLine): void {
    const record = this.workers.get(id);
    if (line.message === LAUNCHED) record?.begin();
    if (line.message === 'command accepted') this.#acted('worker', id, fenceOf(line.fields));
    record?.hear(line);
  }
}

function fenceOf(fields: LogLine['fields']): SeenFence {
  return { epoch: Number(fields['epoch']), term: Number(fields['term']) };
}
