/** Time, randomness and logging, as the roles see them. */
import type { Prng } from '../lib/prng.ts';

export interface Timer {
  cancel(): void;
}

/** Timeouts use monotonic time. Wall time is for stored times, such as expiries and schedules. */
export interface Clock {
  /** Monotonic milliseconds with a fraction, from an arbitrary origin. */
  now(): number;
  /**
   * Milliseconds since the Unix epoch. The roles get the cluster's time here (core/clock/cluster-time.ts).
   */
  wall(): number;
  after(delayMs: number, run: () => void): Timer;
  /** Runs soon, after the current turn and before timers: for coalescing what one turn produced. */
  soon(run: () => void): void;
}

/** The machine's uptime: unlike monotonic time it can be compared after a process has restarted. */
export interface Uptime {
  /** Names this boot of the machine; undefined where the system does not tell. */
  readonly boot: string | undefined;
  /** Milliseconds since the boot, time asleep included. */
  now(): number;
}

export type Random = Prng;

export type LogFields = Readonly<Record<string, unknown>>;

export interface Logger {
  debug(fields: LogFields, message: string): void;
  info(fields: LogFields, message: string): void;
  warn(fields: LogFields, message: string): void;
  error(fields: LogFields, message: string): void;
  child(fields: LogFields): Logger;
}
