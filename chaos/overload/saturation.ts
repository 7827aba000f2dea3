/** The phases in which each function that computes saturates a host of its own, all at the same time. */
import type { Play } from '../play.ts';
import type { Span } from '../verifiers/neighbours.ts';
import {
  RECOVERY_MS,
  recoveryOf,
  servedPerSecond,
  type Goodput,
  type Recovery,
} from '../verifiers/overload.ts';
import type { Callers } from './callers.ts';
import { deleteFunction, deployCopy, type Kind } from './functions.ts';

/** One sandbox can use a host's whole quota, and a second one fills the gaps between its requests. */
const FIXED = { scales: [1, 2], requests: 4, warmUpMs: 2_000, measuredMs: 10_000 } as const;
/** No caller gives up during the warm-up, so it would flatter the result. */
const OVERLOAD = { factors: [2, 5], warmUpMs: 5_000, measuredMs: 20_000 } as const;
/** The factors are multiples of the capacity. */
const BURST = {
  usualFactor: 0.55,
  factor: 2.8,
  beforeMs: 5_000,
  lastsMs: 10_000,
  measuredMs: 20_000,
  tries: 3,
} as const;

export interface Subject {
  readonly kind: Kind;
  readonly host: string;
  readonly callers: Callers;
  /** Requests a second, by the number of sandboxes. */
  readonly fixedRates: Record<number, number>;
}

export const capacityOf = ({ fixedRates }: Subject): number => Math.max(0, ...Object.values(fixedRates));

export class Saturation {
  readonly goodput: Goodput[] = [];
  readonly recovery: Recovery[] = [];
  /** Sandboxes that were stopped while the load needed them. */
  readonly stopped: string[] = [];
  readonly #play: Play;
  readonly #subjects: readonly Subject[];

  constructor(play: Play, subjects: readonly Subject[]) {
    this.#play = play;
    this.#subjects = subjects;
  }

  async measureCapacity(): Promise<void> {
    for (const scale of FIXED.scales) {
      const phase = `fixed-${scale}`;
      await this.#deploy(phase, { min: scale, max: scale });
      for (const { kind, callers } of this.#subjects) callers.keepBusy(`${kind}-${phase}`, FIXED.requests);
      const span = await this.#measure(`scale ${scale}`, FIXED);
      for (const { callers, fixedRates } of this.#subjects)
        fixedRates[scale] = servedPerSecond(callers.samples, span);
      await this.#end(phase);
    }
  }

  /** Nobody retries, so the offered rate is exactly the multiple. */
  async overload(): Promise<void> {
    await this.#deploy('overload', { min: 1 });
    for (const factor of OVERLOAD.factors) {
      this.#offer('overload', factor, OVERLOAD.warmUpMs + OVERLOAD.measuredMs, 1);
      const span = await this.#measure(`${factor} × capacity`, OVERLOAD);
      for (const subject of this.#subjects)
        this.goodput.push({
          function: subject.kind,
          hasLimit: subject.kind !== 'unlimited',
          factor,
          capacity: capacityOf(subject),
          servedPerSecond: servedPerSecond(subject.callers.samples, span),
        });
    }
    await this.#end('overload');
  }

  /** @param atPeak runs at the end of the burst */
  async burst(atPeak: () => void): Promise<void> {
    const { stage } = this.#play;
    const { usualFactor, factor, beforeMs, lastsMs, measuredMs, tries } = BURST;
    await this.#deploy('burst', { min: 1 });
    this.#offer('burst', usualFactor, beforeMs, tries);
    await stage.pause(beforeMs);
    this.#offer('burst', factor, lastsMs, tries);
    const { toMs } = await this.#measure('burst', { warmUpMs: 0, measuredMs: lastsMs });
    atPeak();
    this.#play.say('after the burst');
    this.#offer('burst', usualFactor, RECOVERY_MS + measuredMs, tries);
    await stage.pause(RECOVERY_MS + measuredMs);
    await this.#end('burst');
    for (const { kind, callers } of this.#subjects)
      this.recovery.push(recoveryOf(kind, callers.samples, toMs));
  }

  async #deploy(phase: string, scale: { readonly min: number; readonly max?: number }): Promise<void> {
    this.#play.say(`starting the functions of the phase ${phase}`);
    await Promise.all(
      this.#subjects.map(({ kind, host }) =>
        deployCopy(this.#play, kind, `${kind}-${phase}`, { selector: { host }, ...scale }),
      ),
    );
  }

  #offer(phase: string, factor: number, forMs: number, tries: number): void {
    for (const subject of this.#subjects)
      subject.callers.arrive(`${subject.kind}-${phase}`, factor * capacityOf(subject), forMs, tries);
  }

  /** Waits while a load runs, and records it as a fault. @returns the time after the warm-up */
  async #measure(
    name: string,
    { warmUpMs, measuredMs }: { readonly warmUpMs: number; readonly measuredMs: number },
  ): Promise<Span> {
    const play = this.#play;
    const beganMs = play.chronicle.now();
    const before = this.#readySandboxes();
    play.say(name);
    await play.fault(name, 'all hosts', async () => {
      await play.stage.pause(warmUpMs + measuredMs);
      const sent = this.#subjects.flatMap(({ callers }) => callers.offeredMs).filter((ms) => ms >= beganMs);
      return `${sent.length} requests were sent`;
    });
    const after = this.#readySandboxes();
    for (const id of before) if (!after.includes(id)) this.stopped.push(`${id} was stopped (${name})`);
    return { fromMs: beganMs + warmUpMs, toMs: beganMs + warmUpMs + measuredMs };
  }

  #readySandboxes(): string[] {
    return [...this.#play.observer.workers.values()].flatMap(({ ready }) => ready.map(({ id }) => id));
  }

  async #end(phase: string): Promise<void> {
    this.#play.say(`ending the phase ${phase}`);
    await Promise.all(
      this.#subjects.map(async ({ kind, callers }) => {
        await callers.stop();
        await deleteFunction(this.#play, `${kind}-${phase}`);
      }),
    );
  }
}
