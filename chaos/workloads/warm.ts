/**
 * Warm traffic in an open loop: requests are due at a fixed rate, independent of earlier ones, and latency
 * counts from when they were due. They go through all data planes and to all functions in turn.
 */
import { Latencies } from '../../cluster/testbed/latencies.ts';
import { Load, steadily, type Send } from '../../cluster/testbed/load.ts';
import type { Chronicle } from '../histories/chronicle.ts';
import type { Caller } from './caller.ts';

export interface WarmOptions {
  readonly caller: Pick<Caller, 'call'>;
  readonly chronicle: Pick<Chronicle, 'now'>;
  readonly functions: readonly string[];
  readonly ratePerSecond: number;
}

const TIMEOUT_MS = 15_000;

export class WarmTraffic {
  readonly latencies: Latencies = new Latencies();
  readonly #load: Load;
  readonly #ratePerSecond: number;

  constructor({ caller, chronicle, functions, ratePerSecond }: WarmOptions) {
    const send: Send = (n, onEnd, dueMs) =>
      caller.call({
        workload: 'warm',
        function: functions[n % functions.length] ?? '',
        // All functions through one data plane, then through the next.
        turn: Math.floor(n / functions.length),
        dueMs,
        timeoutMs: TIMEOUT_MS,
        onEnd: (isServed) => onEnd(isServed ? '' : 'failed'),
      });
    const now = (): number => chronicle.now();
    this.#load = new Load(send, ({ ms }) => this.latencies.add(ms), now);
    this.#ratePerSecond = ratePerSecond;
  }

  start(): void {
    this.#load.openLoop(steadily(this.#ratePerSecond));
  }

  get sent(): number {
    return this.#load.sent;
  }

  get open(): number {
    return this.#load.open;
  }

  /** Open requests end by themselves within their timeout. */
  stop(): void {
    this.#load.halt();
  }
}
