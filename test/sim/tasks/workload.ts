/**
 * Two clients deploy one function with a release command and a process, and a third starts runs. Besides the
 * checks of witness.ts:
 *
 *   RAN     an acknowledged deployment has run its release command, with success;
 *   OUTPUT  a client gets all output and the exit status, unless the worker of its command was lost;
 *   KEPT    at rest, the process has its count of the serving revision, and the leader lists the tasks that
 *           the workers have.
 *
 * Every fourth seed of the simulator has this workload, and so does every fourth recovery history of the
 * roles. Each of these checks, and of those in witness.ts, has a mutant.
 */
import type { ReplyOf, RequestOf, UnaryMethod } from '../../../src/api/methods/types.ts';
import { writtenToWire } from '../../../src/api/resources/documents/document.ts';
import { explain, isBatonError, isTransient } from '../../../src/lib/errors.ts';
import { limits } from '../../../src/lib/limits.ts';
import type { Prng } from '../../../src/lib/prng.ts';
import { within } from '../../../src/lib/waiting.ts';
import type { Run } from '../../../src/wire/gen/baton/api/v1/api.ts';
import { ARTIFACT } from '../clients.ts';
import { SimProcess } from '../process.ts';
import { shuffled } from '../shuffled.ts';
import type { World } from '../world.ts';
import { CRASH, exitStatusOf, linesOf, TaskWitness } from './witness.ts';

const NAME = 'shop';
/** The leader continues an attempt that its client has given up, so several may be under way. */
const ATTEMPT_MS = { least: 20, spread: 4_000 } as const;

export class TaskWorkload {
  readonly #world: World;
  readonly #witness: TaskWitness;
  readonly #random: Prng;
  readonly #process: SimProcess;
  readonly #mayBeLost: (worker: string) => boolean;
  /** By deployment: its process. */
  readonly #acknowledged = new Map<number, { revision: number; command: string; count: number }>();
  #numbers = 0;
  #requests = 0;
  #clients = 0;
  #isRunning = true;

  /** @param mayBeLost whether the faults may have kept this worker from the leader for `limits.lostRunMs` */
  constructor(world: World, mayBeLost: (worker: string) => boolean) {
    this.#world = world;
    this.#witness = new TaskWitness(world);
    this.#random = world.random.fork('tasks');
    this.#process = new SimProcess('task-clients', world.scheduler);
    this.#mayBeLost = mayBeLost;
  }

  get counts(): Readonly<Record<string, number>> {
    return this.#witness.counts;
  }

  start(): void {
    void this.#repeat(() => this.#deploy(false));
    void this.#repeat(() => this.#deploy(true));
    void this.#repeat(() => this.#run());
  }

  /** The clients finish their operations. */
  stop(): void {
    this.#isRunning = false;
  }

  /** KEPT. Undefined: everything is at rest. */
  unsettled(): string | undefined {
    if (this.#clients > 0) return `${this.#clients} clients of tasks have no answer`;
    const leader = this.#world.leader()?.controlPlane?.leading();
    if (leader === undefined) return 'no leader';
    const listed = leader.sandboxes().flatMap(({ id, process }) => (process === undefined ? [] : id));
    const held = this.#world.workers
      .flatMap(({ worker }) => worker?.sandboxes ?? [])
      .flatMap(({ id, task }) => (task === undefined ? [] : id));
    if (listed.toSorted().join() !== held.toSorted().join())
      return `KEPT: the leader lists [${listed.join()}], the workers have [${held.join()}]`;
    const [last] = [...this.#acknowledged.values()].sort((a, b) => b.revision - a.revision);
    const running = this.#witness.running('process').map(({ task }) => task.command);
    const wanted = last === undefined ? [] : Array<string>(last.count).fill(last.command);
    if (running.join() !== wanted.join())
      return `KEPT: [${running.join()}] run instead of [${wanted.join()}]`;
    return undefined;
  }

  /** Ends the processes. */
  async remove(): Promise<void> {
    await this.#call('deleteFunction', { name: NAME, requestId: this.#requestId() });
    this.#acknowledged.clear();
  }

  async #repeat(operation: () => Promise<void>): Promise<void> {
    // A long run has operations enough.
    const pauseMs = Math.max(1_000, this.#world.options.faultyMs / 30);
    this.#clients++;
    while (this.#isRunning) {
      await operation().catch((error: unknown) => this.#world.violation(`tasks: ${explain(error)}`));
      await this.#sleep(this.#random.below(pauseMs));
    }
    this.#clients--;
  }

  /** @param isWatched it calls `startRelease` first and reads the output, as the command line does */
  async #deploy(isWatched: boolean): Promise<void> {
    const number = ++this.#numbers;
    const count = 1 + this.#random.below(3);
    const [release, command] = [`migrate ${number}`, `work ${number} ${count}`];
    const document = {
      name: NAME,
      artifact: ARTIFACT,
      entry: 'index.mjs',
      release,
      // A lost command blocks others until its timeout by the wall clock, which the faults set forward by
      // hours.
      releaseTimeoutMs: 86_400_000,
      processes: { jobs: { command, count } },
      ...(this.#random.below(2) === 0 && { web: false }),
    };
    const releaseId = isWatched ? this.#requestId() : undefined;
    const request = { function: writtenToWire(document), trial: true, releaseId };
    try {
      if (isWatched) await this.#watch(request, number);
      const { revision } = await this.#call('putFunction', { ...request, requestId: this.#requestId() });
      this.#acknowledged.set(number, { revision, command, count });
      this.#witness.count('deployed');
      const reason = this.#witness.begun.get(release)?.reason ?? 'no end';
      if (reason !== 'exit 0') this.#world.violation(`RAN: ${release} was acknowledged, with ${reason}`);
    } catch (error) {
      this.#judgeRefusal(release, error);
    }
  }

  async #watch(request: Omit<RequestOf<'startRelease'>, 'requestId'>, number: number): Promise<void> {
    const start = { ...request, requestId: this.#requestId() };
    let { run } = await this.#call('startRelease', start);
    while (run === undefined) {
      await this.#sleep(100);
      ({ run } = await this.#call('startRelease', start));
    }
    const release = `migrate ${number}`;
    await this.#read(run, release, `${linesOf(release).join('\n')}\n`, exitStatusOf(number));
  }

  async #run(): Promise<void> {
    if (this.#acknowledged.size === 0) return;
    const command = `cat ${++this.#numbers}`;
    const attach = this.#random.below(4) > 0;
    const pieces = Array.from(
      { length: attach ? 1 + this.#random.below(8) : 0 },
      (_, i) => `${command}/${i};`,
    );
    const request = { name: NAME, requestId: this.#requestId(), command: command.split(' '), attach };
    try {
      const run = await this.#call('startRun', request);
      await Promise.all([this.#write(run, pieces), this.#read(run, command, pieces.join(''), 0)]);
    } catch (error) {
      this.#judgeRefusal(command, error);
    }
  }

  async #write({ id, worker }: Run, pieces: readonly string[]): Promise<void> {
    for (const [i, piece] of pieces.entries()) {
      const input = { seq: i + 1, data: Buffer.from(piece), last: i + 1 === pieces.length };
      for (let accepted = 0; accepted < input.seq; await this.#sleep(this.#random.below(200)))
        accepted = (await this.#call('writeRun', { name: NAME, id, worker, ...input })).seq;
    }
  }

  /** OUTPUT. */
  async #read({ id, worker }: Run, command: string, expected: string, exitStatus: number): Promise<void> {
    let text = '';
    for (let at = 0; ;) {
      const { output, next, end } = await this.#call('readRun', { name: NAME, id, worker, at });
      text += Buffer.concat(output.map(({ data }) => data)).toString();
      at = next;
      if (end === undefined) continue;
      this.#witness.count('read');
      if (this.#witness.begun.get(command)?.reason === CRASH.reason) return;
      if (text === expected && end.exitStatus === exitStatus) return;
      return this.#world.violation(`OUTPUT: ${command} gave ${JSON.stringify(text)} and ${end.reason}`);
    }
  }

  /** OUTPUT: the answer agrees with what has happened to the command. */
  #judgeRefusal(command: string, error: unknown): void {
    if (!isBatonError(error)) throw error;
    const begun = this.#witness.begun.get(command);
    const outcome = String(error.fields['outcome'] ?? error.code);
    this.#witness.count(outcome);
    if (error.hint?.startsWith('nothing has run') === true) this.#witness.denied.add(command);
    if (outcome === 'unknown' || outcome === 'request-expired') this.#witness.abandoned.add(command);
    const isLost = begun === undefined || !begun.worker.alive || this.#mayBeLost(begun.worker.id);
    const agrees: Readonly<Record<string, boolean>> = {
      unknown: isLost,
      failed: begun?.reason !== undefined && begun.reason !== 'exit 0',
      // Another attempt was refused, or another command is lost.
      conflict: true,
      // The trial follows the command.
      'trial-failed':
        begun === undefined || (begun.reason === 'exit 0' && !error.message.includes('command')),
      'no-capacity': begun === undefined,
      // The ids of these requests have the base 0, so they expire with the first eviction.
      'request-expired': this.#world.replicas.some(
        ({ controlPlane }) =>
          controlPlane?.isReady() === true && controlPlane.appliedIndex() > limits.requestIds,
      ),
    };
    if (agrees[outcome] !== true)
      this.#world.violation(`OUTPUT: ${command} (${begun?.reason ?? 'no end'}) got: ${explain(error)}`);
  }

  #requestId(): string {
    return `0-task-${++this.#requests}`;
  }

  #sleep(ms: number): Promise<void> {
    return new Promise((resolve) => void this.#process.clock.after(ms, resolve));
  }

  /** Repeats the request at any replica until it has an answer. */
  async #call<M extends UnaryMethod>(method: M, request: RequestOf<M>): Promise<ReplyOf<M>> {
    for (; ; await this.#sleep(50)) {
      const [replica] = shuffled(this.#world.alive(this.#world.replicas), this.#random);
      if (replica?.service === undefined || replica.controlPlane?.isReady() !== true) continue;
      const answer = replica.service.call(method, request, false).catch((error: unknown) => {
        if (isTransient(error)) return undefined;
        throw error;
      });
      const timeoutMs = ATTEMPT_MS.least + ATTEMPT_MS.spread * this.#random.float() ** 3;
      const reply = await within(this.#process.clock, timeoutMs, answer);
      if (reply !== undefined) return reply;
    }
  }
}
