/**
 * Runs the commands of simulated tasks, and checks them as they begin and end. A command is `migrate N`, `cat
 * N` or `work N COUNT`, where N numbers the deployment or the run.
 *
 *   ONCE    no run and no release command begins twice, or after its client got the error "nothing has run";
 *   APART   no two release commands of a function run at once;
 *   WHOLE   nothing stops a run or a release command, except the death of its worker;
 *   COUNT   a process has at most `count` instances, besides those that a leader gave up with their worker.
 */
import { processExit, type DescribedExit } from '../../../src/core/model/messages/exit.ts';
import type { Task } from '../../../src/core/model/task.ts';
import { workerId } from '../../../src/lib/ids.ts';
import type { Prng } from '../../../src/lib/prng.ts';
import type { SimulatedCommand } from '../../../src/sandbox/simulated/simulated.ts';
import { decodeCommand } from '../../../src/wire/worker-codec.ts';
import type { SimProcess } from '../process.ts';
import type { World } from '../world.ts';

/** Every fifth release command fails. */
export const exitStatusOf = (deployment: number): number => (deployment % 5 === 0 ? 1 : 0);
export const linesOf = (command: string): string[] => [`${command}: first`, `${command}: last`];

/** The exit of a sandbox that a fault has struck. No command exits with this status by itself. */
export const CRASH: DescribedExit = processExit(70);

export interface Begun {
  readonly sandbox: string;
  readonly task: Task;
  readonly worker: SimProcess;
  /** Undefined: it has not exited, or has died with its worker. */
  reason: string | undefined;
}

export class TaskWitness {
  readonly counts: Record<string, number> = {};
  /** Runs and release commands, by command. */
  readonly begun: Map<string, Begun> = new Map();
  /** The commands whose clients were told that nothing has run. */
  readonly denied: Set<string> = new Set();
  /** The commands whose clients were told that the outcome is unknown. Their workers stop attached ones. */
  readonly abandoned: Set<string> = new Set();
  readonly #world: World;
  readonly #random: Prng;
  readonly #open = new Set<Begun>();
  /** By sandbox: when its create command was first sent. */
  readonly #placedMs = new Map<string, number>();
  /**
   * By worker: when a leader last placed a process while it counted this worker as dead, or had never heard
   * of it.
   */
  readonly #givenUpMs = new Map<string, number>();

  constructor(world: World) {
    this.#world = world;
    this.#random = world.random.fork('commands');
    world.sandboxes.commandOf = (sandbox, task, worker) =>
      this.#begin({ sandbox, task, worker, reason: undefined });
    const before = world.network.onMessage;
    world.network.onMessage = (from, subject, payload) => {
      before(from, subject, payload);
      if (subject.includes('.command.')) this.#onCommand(from, payload);
    };
  }

  count(what: string): void {
    this.counts[what] = (this.counts[what] ?? 0) + 1;
  }

  running(kind: Task['kind']): Begun[] {
    return [...this.#open].filter(({ task, worker }) => task.kind === kind && worker.alive);
  }

  #onCommand(from: string, payload: Uint8Array): void {
    const { command } = decodeCommand(payload);
    if (command.kind !== 'create' || command.task?.kind !== 'process') return;
    if (this.#placedMs.has(command.sandbox)) return;
    const { nowMs, replicas, workers } = this.#world;
    this.#placedMs.set(command.sandbox, nowMs);
    const sender = replicas.find(({ id }) => id === from)?.controlPlane;
    if (sender?.leader().kind !== 'self' || sender.term().phase !== 'reconciled') return;
    const leader = sender.leading();
    for (const { id } of workers) {
      const isSilent = leader.workers().some((row) => row.id === id && row.state === 'silent');
      // One that is back counts only with its inventory.
      if (!isSilent && leader.workerLink(workerId(id)).state !== 'up') this.#givenUpMs.set(id, nowMs);
    }
  }

  #begin(begun: Begun): SimulatedCommand {
    const { sandbox, task } = begun;
    this.#world.tell(`${begun.worker.id} begins ${sandbox}: ${task.command}`);
    this.count(task.kind);
    this.#open.add(begun);
    const onExit = (reason: string): void => {
      begun.reason = reason;
      this.#open.delete(begun);
      const isWanted = task.kind !== 'process' && !this.abandoned.has(task.command);
      if (isWanted && /^(drained|killed)/.test(reason))
        this.#world.violation(`WHOLE: ${sandbox} (${task.command}) was ${reason}`);
    };
    if (task.kind === 'process') {
      this.#checkCount();
      return { takesMs: undefined, stopMs: this.#random.below(500), onExit };
    }
    this.#checkOnce(begun);
    if (task.kind === 'run') return { takesMs: this.#random.below(300), onExit };
    // Some outlast the reconstruction of the next leader.
    const takesMs = this.#random.below(this.#random.below(3) === 0 && this.begun.size > 3 ? 6_000 : 300);
    return {
      takesMs,
      exitStatus: exitStatusOf(numbersOf(task)[0] ?? 0),
      lines: linesOf(task.command),
      onExit,
    };
  }

  #checkOnce(begun: Begun): void {
    const { sandbox, task } = begun;
    const earlier = this.begun.get(task.command);
    if (earlier !== undefined)
      this.#world.violation(`ONCE: ${task.command} begins in ${sandbox}, after ${earlier.sandbox}`);
    if (this.denied.has(task.command))
      this.#world.violation(`ONCE: ${task.command} begins after its refusal`);
    this.begun.set(task.command, begun);
    const releases = this.running('release');
    if (releases.length > 1) this.#world.violation(`APART: ${idsOf(releases)} run at once`);
  }

  #checkCount(): void {
    const counted = this.running('process').filter(
      ({ sandbox, worker }) => (this.#placedMs.get(sandbox) ?? 0) > (this.#givenUpMs.get(worker.id) ?? -1),
    );
    const count = Math.max(0, ...counted.map(({ task }) => numbersOf(task)[1] ?? 0));
    if (counted.length > count)
      this.#world.violation(`COUNT: ${idsOf(counted)} run, and the count is ${count}`);
  }
}

const numbersOf = ({ command }: Task): number[] => command.split(' ').slice(1).map(Number);
const idsOf = (list: readonly Begun[]): string => list.map(({ sandbox }) => sandbox).join(', ');
