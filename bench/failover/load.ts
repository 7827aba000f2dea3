/**
 * Requests in an open loop: each is due at a fixed time, independent of earlier ones. Warm ones go to
 * functions that always have sandboxes; each cold one goes to the next function of a long list, which has
 * scaled to zero since its last call.
 */
import { Load, steadily, type Send } from '../../cluster/testbed/load.ts';
import { systemClock } from '../../src/os/clock.ts';
import { Latencies } from '../../cluster/testbed/latencies.ts';
import type { Answer } from '../../cluster/testbed/caller.ts';
import type { BenchCluster } from '../lib/cluster.ts';
import type { Distribution } from '../lib/figures.ts';

export interface ColdCall {
  readonly dataPlane: number;
  readonly function: string;
  readonly sentMs: number;
  isOver: boolean;
  /** 0 and no sandbox: it has not ended, failed, or was not cold. */
  firstByteMs: number;
  sandbox: string;
}

/** What happened between two moments. */
export interface Span {
  /** Requests that were sent in this time, or were open at its beginning. */
  readonly calls: readonly ColdCall[];
  readonly slowestWarmMs: number;
  /** The longest time from a due time to the sending: the generator's own delay. */
  readonly generatorLateMs: number;
}

export interface LoadOptions {
  readonly cluster: Pick<BenchCluster, 'caller' | 'dataPlanes'>;
  readonly warmFunctions: readonly string[];
  readonly coldFunctions: readonly string[];
  readonly warmPerSecond: number;
  readonly coldPerSecond: number;
}

export interface LoadFigures {
  readonly sent: number;
  readonly failed: number;
  readonly latencyMs: Distribution;
}

/** Most errors that are listed; the others are counted. */
const FAILURES_TOLD = 20;

export class FailoverLoad {
  readonly failures: string[] = [];
  /** Calls since the last `take`, updated when they are answered. */
  #calls: ColdCall[] = [];
  readonly #options: LoadOptions;
  readonly #warm = new Stream((n, onEnd, dueMs) => this.#sendWarm(n, onEnd, dueMs));
  readonly #cold = new Stream((n, onEnd, dueMs) => this.#sendCold(n, onEnd, dueMs));
  /** The sandbox that last answered for each function: the same one again is no cold start. */
  readonly #lastSandbox = new Map<string, string>();
  notCold = 0;
  #onCold: ((call: ColdCall) => void) | undefined;
  #lateMs = 0;

  constructor(options: LoadOptions) {
    this.#options = options;
  }

  start(): void {
    this.#warm.load.openLoop(steadily(this.#options.warmPerSecond));
    this.#cold.load.openLoop(steadily(this.#options.coldPerSecond));
  }

  /** Sends no further request, and waits for the open ones. */
  async stop(): Promise<void> {
    await Promise.all([this.#warm.load.stop(), this.#cold.load.stop()]);
  }

  halt(): void {
    this.#warm.load.halt();
    this.#cold.load.halt();
  }

  get warm(): LoadFigures {
    return this.#warm.figures;
  }

  get cold(): LoadFigures {
    return this.#cold.figures;
  }

  /** Since the last time. */
  take(): Span {
    const calls = this.#calls;
    this.#calls = calls.filter(({ isOver }) => !isOver);
    const generatorLateMs = this.#lateMs;
    this.#lateMs = 0;
    return { calls, slowestWarmMs: this.#warm.takeSlowest(), generatorLateMs };
  }

  /** Resolves with the first cold call sent after `momentMs` that a new sandbox answers. */
  firstColdAfter(momentMs: number): Promise<ColdCall> {
    return new Promise((resolve) => {
      this.#onCold = (call) => {
        if (call.sentMs <= momentMs) return;
        this.#onCold = undefined;
        resolve(call);
      };
    });
  }

  #sendWarm(n: number, onEnd: (failure: string) => void, dueMs: number): void {
    const { warmFunctions, cluster } = this.#options;
    const name = warmFunctions[Math.floor(n / cluster.dataPlanes.length) % warmFunctions.length] ?? '';
    this.#lateMs = Math.max(this.#lateMs, systemClock.now() - dueMs);
    cluster.caller.get(n, `/function/${name}`, (answer) => onEnd(this.#failureOf(name, answer)));
  }

  #sendCold(n: number, onEnd: (failure: string) => void, dueMs: number): void {
    const { coldFunctions, cluster } = this.#options;
    const name = coldFunctions[n % coldFunctions.length] ?? '';
    const [dataPlane, sentMs] = [n % cluster.dataPlanes.length, systemClock.now()];
    const call = { dataPlane, sentMs, function: name, isOver: false, firstByteMs: 0, sandbox: '' };
    this.#calls.push(call);
    this.#lateMs = Math.max(this.#lateMs, sentMs - dueMs);
    cluster.caller.get(n, `/function/${name}`, (answer) => {
      call.isOver = true;
      const failure = this.#failureOf(name, answer);
      onEnd(failure);
      if (failure === '') this.#answered(call, answer);
    });
  }

  #answered(call: ColdCall, { firstByteMs, body }: Answer): void {
    const { sandbox } = JSON.parse(body) as { sandbox: string };
    if (this.#lastSandbox.get(call.function) === sandbox) {
      this.notCold++;
      return;
    }
    this.#lastSandbox.set(call.function, sandbox);
    call.firstByteMs = firstByteMs;
    call.sandbox = sandbox;
    this.#onCold?.(call);
  }

  #failureOf(name: string, { status, reason, body, error }: Answer): string {
    if (status === 200 && reason === '' && body.includes(`"function":"${name}"`)) return '';
    const what = error === '' ? `${status} ${reason} ${body.slice(0, 200)}` : error;
    if (this.failures.length < FAILURES_TOLD)
      this.failures.push(`${name} at ${systemClock.now().toFixed(0)} ms: ${what.trim()}`);
    return what;
  }
}

/** Requests of one rate, with their results. */
class Stream {
  readonly load: Load;
  readonly #latencies = new Latencies();
  #failed = 0;
  #slowestMs = 0;

  constructor(send: Send) {
    this.load = new Load(send, ({ ms, failure }) => {
      this.#latencies.add(ms);
      this.#slowestMs = Math.max(this.#slowestMs, ms);
      if (failure !== '') this.#failed++;
    });
  }

  /** Requests that ended since the last call. */
  takeSlowest(): number {
    const slowestMs = this.#slowestMs;
    this.#slowestMs = 0;
    return slowestMs;
  }

  get figures(): LoadFigures {
    return { sent: this.load.sent, failed: this.#failed, latencyMs: this.#latencies.distribution() };
  }
}
