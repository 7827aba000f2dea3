/**
 * A simulated host with a fixed amount of memory. Its driver queues starts as the real one does, and its
 * kernel kills when it is full.
 */
import { FULL_HOST, type DescribedExit } from '../../src/core/model/messages/exit.ts';
import { roomOf } from '../../src/core/worker/host-room.ts';
import { KILLED_FIRST, killScoreOf } from '../../src/core/worker/kill-score.ts';
import type { HostMemory, Reading } from '../../src/core/worker/types.ts';
import { BatonError } from '../../src/lib/errors.ts';
import type { SandboxId } from '../../src/lib/ids.ts';
import { sleep } from '../../src/lib/waiting.ts';
import type { ResumeRequest, StartedSandbox, StartRequest } from '../../src/ports/sandbox-driver.ts';
import type { Clock } from '../../src/ports/system.ts';
import { KillOrder } from '../../src/sandbox/process/memory/kill-order.ts';
import { StartGate } from '../../src/sandbox/process/start/start-gate.ts';
import { SimulatedDriver, type SimulatedOptions } from '../../src/sandbox/simulated/simulated.ts';

const CORES = 2;
const LOAD_MS = 200;
const LOOK_EVERY_MS = 250;
const SMALLEST_MIB = 20;

interface Sized {
  readonly request: StartRequest;
  readonly cancel: () => void;
  readonly place: { readonly oomKiller: { setScore(score: number): void } };
  score: number;
  usedMiB: number;
  /** Undefined: it is starting. */
  readyMs?: number;
}

export interface SimHost {
  readonly totalMiB: number;
  /** Called with the name of each function whose sandbox the kernel kills. */
  readonly onKill: (name: string) => void;
}

const variableOf = ({ spec }: StartRequest, name: string): number =>
  Number(spec.env.find((one) => one.name === name)?.value ?? 0);

/**
 * A sandbox allocates its variable `MIB` as it loads, after a short peak of `PEAK_MIB`, and then `LEAK_MIB`
 * each second. It maps files of `MAPPED_MIB`.
 */
export class SizedDriver extends SimulatedDriver {
  readonly #clock: Clock;
  readonly #host: SimHost;
  readonly #gate: StartGate;
  readonly #killOrder: KillOrder;
  readonly #sized = new Map<SandboxId, Sized>();
  #onReading: (reading: Reading) => void = () => undefined;

  constructor(options: SimulatedOptions, host: SimHost) {
    super(options);
    this.#clock = options.clock;
    this.#host = host;
    this.#killOrder = new KillOrder({
      refresh: () => roomOf(this.#memory).freeMiB,
      usableMiB: host.totalMiB,
    });
    this.#gate = new StartGate(options.clock, CORES, {
      freeMiB: () => roomOf(this.#memory).freeMiB,
      usedMiB: (sandbox) => this.#sized.get(sandbox)?.usedMiB,
    });
  }

  get #memory(): HostMemory {
    const { totalMiB } = this.#host;
    const sandboxesMiB = [...this.#sized.values()].reduce((sum, { usedMiB }) => sum + usedMiB, 0);
    const mappedMiB = [...this.#sized.values()].reduce(
      (sum, { request }) => sum + variableOf(request, 'MAPPED_MIB'),
      0,
    );
    return { totalMiB, sandboxesMiB, mappedMiB, availableMiB: totalMiB - sandboxesMiB };
  }

  onReading(handler: (reading: Reading) => void): void {
    this.#onReading = handler;
    this.#look();
  }

  override async start(request: StartRequest): Promise<StartedSandbox> {
    const { sandbox } = request;
    let cancel = (): void => undefined;
    const killed = new Promise<never>((_, reject) => {
      cancel = () => reject(new BatonError('canceled', 'killed during startup'));
    });
    const place = { oomKiller: { setScore: (score: number): void => void (sized.score = score) } };
    const sized: Sized = { request, cancel, place, score: KILLED_FIRST, usedMiB: 0 };
    this.#sized.set(sandbox, sized);
    try {
      await Promise.race([killed, this.#gate.enter(request, () => true)]);
      this.#killOrder.begin(sized, request);
      await Promise.race([killed, sleep(this.#clock, LOAD_MS)]);
      const starting = super.start(request);
      const loadedMiB = variableOf(request, 'MIB') || SMALLEST_MIB;
      sized.usedMiB = Math.max(loadedMiB, variableOf(request, 'PEAK_MIB'));
      this.#killWhileFull();
      sized.usedMiB = loadedMiB;
      const started = await starting;
      sized.readyMs = this.#clock.now();
      this.#gate.addServing(request, () => 0);
      this.#killOrder.started(sized, request);
      this.#measure(sandbox, sized);
      this.#onReading({ host: this.#memory });
      return started;
    } finally {
      this.#gate.leave(request);
    }
  }

  override async resume(paused: SandboxId, request: ResumeRequest): Promise<StartedSandbox> {
    const started = await super.resume(paused, request);
    const sized = this.#sized.get(paused);
    this.#sized.delete(paused);
    if (sized !== undefined) this.#sized.set(request.sandbox, sized);
    return started;
  }

  override crash(sandbox: SandboxId, how?: DescribedExit): void {
    const sized = this.#sized.get(sandbox);
    this.#sized.delete(sandbox);
    if (sized !== undefined) this.#gate.removeServing(sized.request);
    if (sized !== undefined) this.#killOrder.forget(sized);
    if (sized?.usedMiB === 0) sized.cancel();
    this.#onReading({ host: this.#memory });
    super.crash(sandbox, how);
  }

  #look(): void {
    for (const sized of this.#sized.values())
      if (sized.readyMs !== undefined)
        sized.usedMiB += (variableOf(sized.request, 'LEAK_MIB') * LOOK_EVERY_MS) / 1_000;
    this.#killWhileFull();
    for (const [sandbox, sized] of this.#sized) if (sized.usedMiB > 0) this.#measure(sandbox, sized);
    this.#onReading({ host: this.#memory });
    this.#clock.after(LOOK_EVERY_MS, () => this.#look());
  }

  #killWhileFull(): void {
    while (this.#memory.availableMiB < 0) {
      const running = [...this.#sized].filter(([, { usedMiB }]) => usedMiB > 0);
      const [victim] = running.sort(([, a], [, b]) => this.#badnessOf(b) - this.#badnessOf(a));
      if (victim === undefined) return;
      this.#host.onKill(victim[1].request.name);
      this.crash(victim[0], FULL_HOST);
    }
  }

  #measure(sandbox: SandboxId, sized: Sized): void {
    const { request, usedMiB, readyMs } = sized;
    this.#onReading({ sandbox: { id: sandbox, usedMiB } });
    const standing = { isFurther: this.#gate.isFurther(request), isOptional: request.isOptional === true };
    const score =
      readyMs === undefined ? undefined : killScoreOf({ ageMs: this.#clock.now() - readyMs, ...standing });
    this.#killOrder.measured(sized, score, usedMiB);
  }

  /** As `oom_badness` in Linux' mm/oom_kill.c. */
  #badnessOf({ score, usedMiB }: Sized): number {
    return score + (1_000 * usedMiB) / this.#host.totalMiB;
  }
}
