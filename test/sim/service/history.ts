/**
 * The record of a played scenario: all that callers, operators and the functions' own programs can observe.
 * The rules see nothing else, so they cannot share a mistake with the leader.
 */
import type { AppFeature, CommandKind, Flaw, Method, Scenario } from './scenario.ts';

/** Both ends are virtual times. */
export interface Span {
  readonly fromMs: number;
  /** Infinity: it has not ended. */
  toMs: number;
}

/** The time in which a sandbox listens. A pause ends it, and a resume begins another. */
export interface Run extends Span {
  readonly sandbox: string;
  readonly worker: string;
  /** The name of its code. Each deployment has a new one. */
  readonly version: string;
  readonly secret: string;
}

/** The moment at which a program begins to load. */
export interface Start {
  readonly atMs: number;
  readonly version: string;
  readonly flaw: Flaw | undefined;
}

/** A synchronous request, until the head of its response. */
export interface Request extends Span {
  readonly hasSession: boolean;
  /** 0: it has got no response. */
  status: number;
  error: string;
  by: Run | undefined;
}

/** A caller repeats its request until it gets the function's response. */
export interface Wait extends Span {
  /** The last error. */
  got: string;
}

/** An endless response, from its head. */
export interface Stream extends Span {
  readonly method: Method;
  readonly sentMs: number;
  readonly by: Run;
  /** `closed`: baton has ended it without an error. */
  end: 'left' | 'closed' | 'error' | undefined;
}

/** A queued call or a long request, from its sending until its work is due to end. */
export interface Job extends Span {
  /** `long` is a write, and `poll` a safe request. */
  readonly kind: 'queued' | 'long' | 'poll';
  /** The times that sandboxes need for it. */
  readonly attempts: (Span & { readonly by: Run })[];
}

export interface Command extends Span {
  readonly kind: CommandKind;
  /** The code that it chooses, or whose sandboxes it replaces. */
  readonly versions: readonly string[];
  /** The value that `secret` sets. */
  readonly secret: string | undefined;
  /** `warned`: it has exited with 0, and printed a warning. */
  outcome: 'done' | 'warned' | 'failed' | undefined;
  text: string;
}

/** The code that has the stored traffic. */
export interface Choice extends Span {
  readonly versions: readonly string[];
}

/** A time in which starts go wrong. */
export interface Defect extends Span {
  readonly flaw: Flaw;
  /** Undefined: it concerns all code, as a secret does. */
  readonly version: string | undefined;
}

export interface Fault extends Span {
  readonly kind: 'failover' | 'drain' | 'loss';
  /** Empty for a failover. */
  readonly worker: string;
}

/** The times of the simulated cluster and its functions. */
export const TIMES = {
  queueTimeoutMs: 30_000,
  /** In place of five minutes, to keep the runs short. It must exceed the bound on a caller's wait. */
  graceMs: 90_000,
  startTimeoutMs: 15_000,
  slowStartMs: 8_000,
  slowExitMs: 5_000,
} as const;

/** The limit of a function with the feature `concurrency`. */
export const CONCURRENCY = 10;

export class AppHistory {
  readonly name: string;
  readonly has: (feature: AppFeature) => boolean;
  readonly runs: Run[] = [];
  readonly starts: Start[] = [];
  readonly requests: Request[] = [];
  readonly waits: Wait[] = [];
  readonly bursts: Span[] = [];
  readonly streams: Stream[] = [];
  readonly jobs: Job[] = [];
  readonly commands: Command[] = [];
  readonly choices: Choice[] = [];
  readonly defects: Defect[] = [];

  constructor(name: string, features: readonly AppFeature[]) {
    this.name = name;
    this.has = (feature) => features.includes(feature);
  }

  get min(): number {
    return Number(this.has('min'));
  }

  get timeoutMs(): number {
    return this.has('longTimeout') ? 180_000 : 60_000;
  }

  /** From the end of a load to the end of its scale-down. */
  get calmMs(): number {
    return this.has('kept') ? 150_000 : 30_000;
  }

  chosenAt(atMs: number): readonly string[] {
    return this.choices.findLast(({ fromMs }) => fromMs <= atMs)?.versions ?? [];
  }

  /** Returns the flaws that a start of this code has at some time of the span. */
  flawsOf(versions: readonly string[], span: Span): Flaw[] {
    return this.defects
      .filter((one) => overlap(one, span) && (one.version === undefined || versions.includes(one.version)))
      .map(({ flaw }) => flaw);
  }

  canStart(versions: readonly string[], span: Span): boolean {
    return !this.flawsOf(versions, span).some((flaw) => flaw === 'broken' || flaw === 'hangs');
  }
}

export interface History {
  readonly scenario: Scenario;
  readonly apps: readonly AppHistory[];
  readonly faults: Fault[];
  /** When the kernel has killed a sandbox for lack of memory. */
  readonly killsMs: number[];
  /** When all callers have left. */
  leftMs: number;
  endMs: number;
}

export const span = (fromMs: number, toMs: number = fromMs): Span => ({ fromMs, toMs });

export const overlap = (a: Span, b: Span): boolean => a.fromMs <= b.toMs && b.fromMs <= a.toMs;

/** Returns those that last at some time from `fromMs` to `toMs`. */
export const during = <T extends Span>(all: readonly T[], fromMs: number, toMs: number = fromMs): T[] =>
  all.filter((one) => one.fromMs <= toMs && fromMs <= one.toMs);

export const neighboursOf = ({ apps }: History, app: AppHistory): AppHistory[] =>
  apps.filter((other) => other !== app);

export const seconds = (ms: number): string => `${(ms / 1_000).toFixed(1)} s`;
