/** The phases in which each function that computes saturates a host of its own, all at the same time. */
import type { Play } from '../play.ts';
import type { Span } from '../verifiers/neighbours.ts';
import {
  PATIENT_RECOVERY_MS,
  patientRecoveryOf,
  RECOVERY_MS,
  recoveryOf,
  servedPerSecond,
  type Goodput,
  type PatientRecovery,
  type Recovery,
} from '../verifiers/overload.ts';
import { IMPATIENT, type Callers, type Habits } from './callers.ts';
import { deleteFunction, deployCopy, type Keys, type Kind } from './functions.ts';

/** One sandbox can use a host's whole quota, and a second one fills the gaps between its requests. */
const FIXED = { scales: [1, 2], requests: 4, warmUpMs: 2_000, measuredMs: 10_000 } as const;
/** No caller gives up during the warm-up, so it would flatter the result. */
const OVERLOAD = { factors: [2, 5], warmUpMs: 5_000, measuredMs: 20_000 } as const;

interface Burst {
  readonly phase: string;
  readonly keys: Keys;
  readonly habits: Habits;
  /** The factors are multiples of the capacity. */
  readonly usualFactor: number;
  readonly factor: number;
  readonly beforeMs: number;
  readonly lastsMs: number;
  readonly afterMs: number;
}

const RETRIED: Burst = {
  phase: 'burst',
  keys: { min: 1 },
  habits: { ...IMPATIENT, tries: 3 },
  usualFactor: 0.55,
  factor: 2.8,
  beforeMs: 5_000,
  lastsMs: 10_000,
  afterMs: RECOVERY_MS + 20_000,
};
/** A start costs as much as 30 requests. Nobody leaves, so only spare CPU shortens the queue. */
const PATIENT: Burst = {
  phase: 'patient',
  keys: { min: 1, env: { LOAD_MS: '1500' } },
  habits: { patienceMs: 60_000, tries: 1 },
  usualFactor: 0.6,
  factor: 2,
  beforeMs: 2_000,
  lastsMs: 5_000,
  afterMs: PATIENT_RECOVERY_MS + 10_000,
};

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
  readonly patientRecovery: PatientRecovery[] = [];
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
      this.#offer('overload', factor, OVERLOAD.warmUpMs + OVERLOAD.measuredMs, IMPATIENT);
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
  async retriedBurst(atPeak: () => void): Promise<void> {
    const endMs = await this.#burst(RETRIED, atPeak);
    for (const { kind, callers } of this.#subjects)
      this.recovery.push(recoveryOf(kind, callers.samples, endMs));
  }

  async patientBurst(): Promise<void> {
    const endMs = await this.#burst(PATIENT);
    for (const { kind, callers } of this.#subjects)
      this.patientRecovery.push(patientRecoveryOf(kind, callers.samples, endMs));
  }

  /** @returns when the load fell again */
  async #burst(burst: Burst, atPeak?: () => void): Promise<number> {
    const { stage } = this.#play;
    const { phase, keys, habits, usualFactor, factor, beforeMs, lastsMs, afterMs } = burst;
    await this.#deploy(phase, keys);
    this.#offer(phase, usualFactor, beforeMs, habits);
    await stage.pause(beforeMs);
    this.#offer(phase, factor, lastsMs, habits);
    const { toMs } = await this.#measure(phase, { warmUpMs: 0, measuredMs: lastsMs });
    atPeak?.();
    this.#play.say('after the burst');
    this.#offer(phase, usualFactor, afterMs, habits);
    await stage.pause(afterMs);
    await this.#end(phase);
    return toMs;
  }

  async #deploy(phase: string, keys: Keys): Promise<void> {
    this.#play.say(`starting the functions of the phase ${phase}`);
    await Promise.all(
      this.#subjects.map(({ kind, host }) =>
        deployCopy(this.#play, kind, `${kind}-${phase}`, { selector: { host }, ...keys }),
      ),
    );
  }

  #offer(phase: string, factor: number, forMs: number, habits: Habits): void {
    for (const subject of this.#subjects)
      subject.callers.arrive(`${subject.kind}-${phase}`, factor * capacityOf(subject), forMs, habits);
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
