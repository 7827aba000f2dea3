/**
 * The load generator. A request's latency counts from the time when it was due, so it includes any delay of
 * the generator itself.
 */
import { systemClock } from '../../src/os/clock.ts';
import type { Prng } from '../../src/lib/prng.ts';

/**
 * Sends one request, and calls `onEnd` once: with an empty text if it was served, else with the reason.
 * @param turn the number of the request in an open loop, and of the loop in a closed one; both count from 0
 */
export type Send = (turn: number, onEnd: (failure: string) => void, dueMs: number) => void;

/** The due time of request `n` after the start, ascending; undefined ends the load. */
export type Schedule = (n: number) => number | undefined;

export interface Sample {
  readonly dueMs: number;
  /** From the due time to the end of the response. */
  readonly ms: number;
  /** Empty: it was served. */
  readonly failure: string;
}

export class Load {
  sent = 0;
  /** Requests that were sent and have not ended. */
  open = 0;
  readonly #send: Send;
  readonly #onSample: (sample: Sample) => void;
  readonly #now: () => number;
  readonly #onEnded: (() => void)[] = [];
  #isHalted = false;
  #timer: NodeJS.Timeout | undefined;

  /** @param now the clock of all due times */
  constructor(send: Send, onSample: (sample: Sample) => void, now: () => number = () => systemClock.now()) {
    this.#send = send;
    this.#onSample = onSample;
    this.#now = now;
  }

  /**
   * Sends each request when it is due, independent of earlier ones. A slow server delays none, so that all
   * waiting is measured.
   */
  openLoop(schedule: Schedule): this {
    const beganMs = this.#now();
    const sendDue = (): void => {
      // Later requests wait for the next turn of the event loop: a generator that falls behind must still
      // read responses and signals.
      const untilMs = this.#now();
      while (!this.#isHalted) {
        const afterMs = schedule(this.sent);
        if (afterMs === undefined) return this.halt();
        const dueMs = beganMs + afterMs;
        if (dueMs > untilMs) return this.#wake(sendDue, dueMs - this.#now());
        this.#request(this.sent, dueMs);
      }
    };
    sendDue();
    return this;
  }

  #wake(run: () => void, waitMs: number): void {
    // Node truncates a delay to milliseconds; the timer would fire early, and a second one would be needed.
    if (waitMs > 0) this.#timer = setTimeout(run, Math.ceil(waitMs));
    else setImmediate(run);
  }

  /** Each loop sends its next request `pauseMs` after the previous one has ended. */
  closedLoop(loops: number, pauseMs = 0): this {
    for (let loop = 0; loop < loops; loop++) {
      const send = (): void => {
        if (!this.#isHalted) this.#request(loop, this.#now(), next);
      };
      const next = pauseMs === 0 ? send : (): void => void setTimeout(send, pauseMs);
      send();
    }
    return this;
  }

  #request(turn: number, dueMs: number, next?: () => void): void {
    this.sent++;
    this.open++;
    const onEnd = (failure: string): void => {
      this.open--;
      this.#onSample({ dueMs, failure, ms: this.#now() - dueMs });
      next?.();
      this.#settle();
    };
    this.#send(turn, onEnd, dueMs);
  }

  /** Sends no further request. */
  halt(): void {
    this.#isHalted = true;
    clearTimeout(this.#timer);
    this.#settle();
  }

  /** Resolves when the load is halted or its schedule is over, and every request has ended. */
  ended(): Promise<void> {
    return new Promise((resolve) => {
      this.#onEnded.push(resolve);
      this.#settle();
    });
  }

  stop(): Promise<void> {
    this.halt();
    return this.ended();
  }

  #settle(): void {
    if (this.#isHalted && this.open === 0) for (const resolve of this.#onEnded.splice(0)) resolve();
  }
}

export function steadily(perSecond: number): Schedule {
  return (n) => (n * 1_000) / perSecond;
}

/**
 * Due times of a Poisson process in which `count` requests arrive in `count / perSecond` seconds. They are
 * independent and uniform then.
 */
export function poissonArrivals(random: Prng, perSecond: number, count: number): number[] {
  const lastsMs = (count / perSecond) * 1_000;
  return Array.from({ length: count }, () => random.float() * lastsMs).sort((a, b) => a - b);
}

export interface OpenLoopFigures {
  /** Of requests that were served. */
  readonly latenciesMs: readonly number[];
  /** From the due time to the sending: the generator's own delay, which the latencies include. */
  readonly lateMs: readonly number[];
  /** The latencies of the other requests, by reason. */
  readonly failures: ReadonlyMap<string, readonly number[]>;
  /** From the beginning to the last request that was served, or to the last due time if that is later. */
  readonly tookMs: number;
}

/** Runs an open loop to its end. */
export async function runOpenLoop(arrivalsMs: readonly number[], send: Send): Promise<OpenLoopFigures> {
  const beganMs = systemClock.now();
  const latenciesMs: number[] = [];
  const lateMs: number[] = [];
  const failures = new Map<string, number[]>();
  let tookMs = arrivalsMs.at(-1) ?? 0;
  const timedSend: Send = (n, onEnd, dueMs) => {
    lateMs.push(systemClock.now() - dueMs);
    send(n, onEnd, dueMs);
  };
  const record = ({ dueMs, ms, failure }: Sample): void => {
    if (failure === '') {
      latenciesMs.push(ms);
      tookMs = Math.max(tookMs, dueMs + ms - beganMs);
    } else if (failures.has(failure)) failures.get(failure)?.push(ms);
    else failures.set(failure, [ms]);
  };
  await new Load(timedSend, record).openLoop((n) => arrivalsMs[n]).ended();
  return { latenciesMs, lateMs, failures, tookMs };
}
