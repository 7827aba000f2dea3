/**
 * The cores of a simulated worker, which its starts and requests share by weight, and a driver that queues
 * starts as the real one does.
 *
 * Only overload.test.ts and the tests in load/ use it. Elsewhere, starts and requests need no CPU.
 */
import type { DescribedExit } from '../../src/core/model/messages/exit.ts';
import { DEFAULT_CPU_MILLIS, DEFAULT_MEMORY_MIB } from '../../src/core/model/functions/resources.ts';
import { isSet } from '../../src/core/model/functions/set-keys.ts';
import { micros } from '../../src/core/timing/cold-start.ts';
import { CpuWeights, type Weight } from '../../src/core/worker/cpu-weights.ts';
import type { Reading } from '../../src/core/worker/types.ts';
import { BatonError } from '../../src/lib/errors.ts';
import type { SandboxId } from '../../src/lib/ids.ts';
import type { StartedSandbox, StartRequest } from '../../src/ports/sandbox-driver.ts';
import type { Clock, Timer } from '../../src/ports/system.ts';
import { StartGate } from '../../src/sandbox/process/start/start-gate.ts';
import { SimulatedDriver, type SimulatedOptions } from '../../src/sandbox/simulated/simulated.ts';

const PRECISION_MS = 1e-3;
const LOOK_EVERY_MS = 1_000;

interface Job {
  leftMs: number;
  readonly done: () => void;
}

export class SimCpu {
  readonly cores: number;
  readonly #clock: Clock;
  /** By sandbox. Each has one thread, which works on its first job. */
  readonly #jobs = new Map<string, Job[]>();
  readonly #weights = new Map<string, number>();
  readonly #usedMs = new Map<string, number>();
  /** The part of a core that each sandbox with a job gets. */
  #speeds = new Map<string, number>();
  #sinceMs = 0;
  #timer: Timer | undefined;

  constructor(clock: Clock, cores: number) {
    this.#clock = clock;
    this.cores = cores;
  }

  isComputing(sandbox: string): boolean {
    return this.#jobs.has(sandbox);
  }

  /** Also resolves when the sandbox is killed. */
  compute(sandbox: string, cpuMs: number): Promise<void> {
    return new Promise((done) =>
      this.#advance(() =>
        this.#jobs.set(sandbox, [...(this.#jobs.get(sandbox) ?? []), { leftMs: cpuMs, done }]),
      ),
    );
  }

  kill(sandbox: string): void {
    for (const { done } of this.#jobs.get(sandbox) ?? []) done();
    this.#advance(() => this.#jobs.delete(sandbox));
  }

  weigh(weights: readonly Weight[]): void {
    this.#advance(() => weights.forEach(({ jail, weight }) => this.#weights.set(jail, weight)));
  }

  usedMs(sandbox: string): number {
    if (this.#sinceMs < this.#clock.now()) this.#advance();
    return this.#usedMs.get(sandbox) ?? 0;
  }

  /** A thread gets at most one core, and the others share the rest. */
  #divide(): Map<string, number> {
    const weightOf = (sandbox: string): number => this.#weights.get(sandbox) ?? DEFAULT_CPU_MILLIS;
    const heaviestFirst = [...this.#jobs.keys()].sort((a, b) => weightOf(b) - weightOf(a));
    const speeds = new Map<string, number>();
    let weights = heaviestFirst.reduce((sum, sandbox) => sum + weightOf(sandbox), 0);
    let cores = this.cores;
    for (const sandbox of heaviestFirst) {
      const speed = Math.min(1, (cores * weightOf(sandbox)) / weights);
      speeds.set(sandbox, speed);
      cores -= speed;
      weights -= weightOf(sandbox);
    }
    return speeds;
  }

  #advance(change?: () => void): void {
    const passedMs = this.#clock.now() - this.#sinceMs;
    this.#sinceMs = this.#clock.now();
    for (const [sandbox, jobs] of this.#jobs) {
      const usedMs = passedMs * (this.#speeds.get(sandbox) ?? 0);
      this.#usedMs.set(sandbox, (this.#usedMs.get(sandbox) ?? 0) + usedMs);
      if (jobs[0] !== undefined && (jobs[0].leftMs -= usedMs) < PRECISION_MS) jobs.shift()?.done();
      if (jobs.length === 0) this.#jobs.delete(sandbox);
    }
    change?.();
    this.#speeds = this.#divide();
    this.#timer?.cancel();
    const endsMs = Array.from(
      this.#speeds,
      ([one, speed]) => (this.#jobs.get(one)?.[0]?.leftMs ?? 0) / speed,
    );
    if (endsMs.length > 0) this.#timer = this.#clock.after(Math.min(...endsMs), () => this.#advance());
  }
}

/** A start computes for as long as its function's variable `LOAD_MS` says. */
export class SharedCpuDriver extends SimulatedDriver {
  readonly cores: number;
  readonly #cpu: SimCpu;
  readonly #gate: StartGate;
  readonly #clock: Clock;
  readonly #weights = new CpuWeights();
  readonly #onEnd = new Map<SandboxId, () => void>();
  #onReading: (reading: Reading) => void = () => undefined;

  constructor(options: SimulatedOptions, cpu: SimCpu) {
    super(options);
    this.cores = cpu.cores;
    this.#cpu = cpu;
    this.#gate = new StartGate(options.clock, cpu.cores);
    this.#clock = options.clock;
    this.#look();
  }

  begunStarts(): number {
    return this.#gate.begun;
  }

  onReading(handler: (reading: Reading) => void): void {
    this.#onReading = handler;
  }

  #look(): void {
    this.#cpu.weigh(this.#weights.review((sandbox) => this.#cpu.usedMs(sandbox)));
    for (const sandbox of this.#onEnd.keys()) {
      const usedMs = this.#cpu.usedMs(sandbox);
      if (usedMs > 0) this.#onReading({ sandbox: { id: sandbox, usedMiB: DEFAULT_MEMORY_MIB } });
      this.#onReading({ sandbox: { id: sandbox, usedCpuMs: usedMs } });
    }
    this.#clock.after(LOOK_EVERY_MS, () => this.#look());
  }

  override async start(request: StartRequest): Promise<StartedSandbox> {
    const { sandbox, spec } = request;
    const loadMs = Number(spec.env.find(({ name }) => name === 'LOAD_MS')?.value ?? 0);
    const killed = new Promise<never>((_, reject) => {
      this.#onEnd.set(sandbox, () => reject(new BatonError('canceled', 'killed during startup')));
    });
    try {
      await Promise.race([killed, this.#gate.enter(request, () => this.#cpu.isComputing(sandbox))]);
      const cpuMillis = isSet({ sandbox: spec }, 'resources.cpuMillis')
        ? spec.resources.cpuMillis
        : undefined;
      const weight = this.#weights.add(sandbox, request.name, cpuMillis);
      this.#cpu.weigh([{ jail: sandbox, weight }]);
      const beganMs = this.#clock.now();
      await Promise.race([killed, this.#cpu.compute(sandbox, loadMs)]);
      const load = { name: 'load', micros: micros(this.#clock.now() - beganMs) };
      const started = await super.start(request);
      this.#gate.addServing(request, () => Number(this.#cpu.isComputing(sandbox)));
      this.#onEnd.set(sandbox, () => this.#gate.removeServing(request));
      return { ...started, stages: [load, ...started.stages] };
    } finally {
      this.#gate.leave(request);
    }
  }

  override crash(sandbox: SandboxId, how?: DescribedExit): void {
    this.#onEnd.get(sandbox)?.();
    this.#onEnd.delete(sandbox);
    this.#cpu.kill(sandbox);
    this.#cpu.weigh(this.#weights.remove(sandbox));
    super.crash(sandbox, how);
  }
}
