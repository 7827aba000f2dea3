/**
 * The decision of Knative's pod autoscaler (KPA), from averages of the load to a scale, as published
 * (pkg/autoscaler/scaling/autoscaler.go). revision-scaler.ts calls it, and ADR 8 lists the differences.
 * Usually the average over the stable window decides. Panic is the mode for a burst, in which the short panic
 * window counts too.
 *
 * The load is a revision's number of concurrent requests, and the scale is its number of sandboxes. The rates
 * are the settings `maxScaleUpRate` and `maxScaleDownRate`. The burst capacity is the room for further
 * requests that the revision asks to have in reserve.
 *
 *   KP1  Panic begins when the panic window wants the threshold times the ready sandboxes, and ends a whole
 *        stable window after it last did. While it lasts, the scale never falls. With a concurrency limit,
 *        panic also begins when there are more requests than all sandboxes may take, because such a request
 *        waits for a start, not for an average.
 *   KP2  In one cycle, the scale changes at most by the rates' factors of the sandboxes that were ready when
 *        it began. A limit on growth takes back no start that is already on its way (knative/serving#3153).
 */
import type { RoutingSpec, ScalingSpec } from '../model/function.ts';
import type { Bound } from './explanation.ts';

/** The length of Knative's tick. Rates are factors per cycle, however often decisions are made. */
const CYCLE_MS = 2_000;
/** Knative's smallest target. */
const MIN_TARGET = 0.01;

/** The part of a specification that a scale depends on. */
export interface ScaledSpec {
  readonly scaling: ScalingSpec;
  readonly routing: Pick<RoutingSpec, 'concurrency'>;
}

/** The average load over the stable window and over the panic window, and the present load. */
export interface Averages {
  readonly stable: number;
  readonly panic: number;
  /** The requests that are in flight and queued now. */
  readonly present: number;
}

export interface CurrentScale {
  readonly ready: number;
  readonly starting: number;
}

export interface Capacity {
  /** The concurrency that a sandbox should have. */
  readonly target: number;
  /** The concurrency that it may have. */
  readonly total: number;
}

export interface KpaDecision {
  /** The scale after the rates, the activation scale and panic have been applied. */
  readonly desired: number;
  /** The scale by load alone, before any limit. */
  readonly wanted: number;
  /**
   * The load that the panic window counts: its average, or the present load if that is higher and counts at
   * once.
   */
  readonly panicLoad: number;
  readonly panicUntilMs: number | undefined;
  readonly excessBurst: number;
  /** The limit that made `desired` differ from `wanted`, if one did. */
  readonly bound: Bound | undefined;
}

export class Kpa {
  /** When the load last reached the panic threshold, or undefined outside panic. */
  #panicFromMs: number | undefined;
  /** The highest scale of the present panic. */
  #panicScale = 0;
  #cycleFromMs: number = Number.NEGATIVE_INFINITY;
  /** The sandboxes that were ready when the present cycle began (KP2). */
  #cycleReady = 0;

  get panics(): boolean {
    return this.#panicFromMs !== undefined;
  }

  decide(nowMs: number, spec: ScaledSpec, averages: Averages, scale: CurrentScale): KpaDecision {
    const { scaling } = spec;
    const { target, total } = capacityOf(spec);
    const excessBurst = excessBurstOf(scaling.burstCapacity, scale.ready * total, averages.panic);
    const isFull = exceedsLimit(spec.routing.concurrency, averages.present, scale);
    // When requests may have to wait, a rise of the load counts at once, without waiting for the average.
    const countsAtOnce = isFull || scale.ready === 0 || excessBurst < 0;
    const panicLoad = countsAtOnce ? Math.max(averages.panic, averages.present) : averages.panic;
    // A request that just came hardly moves an average, and needs a sandbox all the same.
    const least = averages.present > 0 ? 1 : 0;
    const stableWanted = Math.max(least, Math.ceil(averages.stable / target));
    const panicWanted = Math.max(least, Math.ceil(panicLoad / target));

    if (nowMs - this.#cycleFromMs >= CYCLE_MS) {
      this.#cycleFromMs = nowMs;
      this.#cycleReady = scale.ready;
    }
    const stable = this.#limited(stableWanted, scaling, scale);
    const panic = this.#limited(panicWanted, scaling, scale);
    const factor = isFull ? Number.POSITIVE_INFINITY : panicWanted / Math.max(1, scale.ready);
    this.#panic(nowMs, factor, scaling);
    let desired = stable;
    let wanted = stableWanted;
    if (this.#panicFromMs !== undefined) {
      const current = scale.ready + scale.starting;
      if (this.#panicScale === 0) this.#panicScale = current;
      this.#panicScale = Math.max(this.#panicScale, stable, panic);
      desired = this.#panicScale;
      wanted = Math.max(stableWanted, panicWanted);
    }
    const panicUntilMs =
      this.#panicFromMs === undefined ? undefined : this.#panicFromMs + scaling.stableWindowMs;
    const bound = this.#boundOf(wanted, desired, scaling);
    return { desired, wanted, panicLoad, panicUntilMs, excessBurst, bound };
  }

  /**
   * Whether further decisions without load may be skipped. That is so if the last decision did not prolong a
   * panic, and the next cycle has the same rate limits as this one.
   */
  isSteady(nowMs: number, ready: number): boolean {
    return this.#panicFromMs !== nowMs && Math.max(1, this.#cycleReady) === Math.max(1, ready);
  }

  /**
   * Catches up on skipped decisions. It moves the start of the cycle to where decisions every `everyMs`
   * between `fromMs` and `toMs` would have left it.
   */
  skip(fromMs: number, toMs: number, everyMs: number): void {
    const nextMs = fromMs + Math.ceil((this.#cycleFromMs + CYCLE_MS - fromMs) / everyMs) * everyMs;
    if (nextMs <= toMs) this.#cycleFromMs = toMs - ((toMs - nextMs) % CYCLE_MS);
  }

  copy(): Kpa {
    const copy = new Kpa();
    copy.#panicFromMs = this.#panicFromMs;
    copy.#panicScale = this.#panicScale;
    copy.#cycleFromMs = this.#cycleFromMs;
    copy.#cycleReady = this.#cycleReady;
    return copy;
  }

  /**
   * During panic, raises the scale to this number of existing sandboxes. A new leader may learn of sandboxes
   * only after the panic has begun, and the panic must not scale those down.
   */
  found(scale: number): void {
    if (this.panics) this.#panicScale = Math.max(this.#panicScale, scale);
  }

  #boundOf(wanted: number, desired: number, { activation }: ScalingSpec): Bound | undefined {
    if (desired < wanted) return { kind: 'rate-up', scale: desired };
    if (desired === wanted) return undefined;
    if (wanted > 0 && desired === activation) return { kind: 'activation', scale: desired };
    return this.panics ? undefined : { kind: 'rate-down', scale: desired };
  }

  /** Applies the rates (KP2), and then the activation scale, which is the smallest scale other than zero. */
  #limited(wanted: number, scaling: ScalingSpec, { ready, starting }: CurrentScale): number {
    const current = ready + starting;
    const most = Math.max(current, Math.ceil(Math.max(1, this.#cycleReady) * scaling.maxScaleUpRate));
    const fewest = Math.min(current, Math.floor(this.#cycleReady / scaling.maxScaleDownRate));
    const limited = Math.min(Math.max(wanted, fewest), most);
    if (limited >= scaling.activation) return limited;
    return wanted > 0 ? scaling.activation : 0;
  }

  /**
   * Begins or extends panic when the load reaches the threshold, and ends it a whole stable window after that
   * (KP1).
   */
  #panic(nowMs: number, factor: number, { panicThresholdPct, stableWindowMs }: ScalingSpec): void {
    if (factor >= panicThresholdPct / 100) {
      this.#panicFromMs = nowMs;
    } else if (this.#panicFromMs !== undefined && nowMs > this.#panicFromMs + stableWindowMs) {
      this.#panicFromMs = undefined;
      this.#panicScale = 0;
    }
  }
}

/**
 * Returns the target concurrency of a sandbox, and its full concurrency. With a limit of one request both are
 * one, because a target of 70 % would start a second sandbox for each request.
 */
export function capacityOf({ scaling, routing: { concurrency: limit } }: ScaledSpec): Capacity {
  const total = limit > 0 ? Math.min(scaling.target, limit) : scaling.target;
  const share = (total * scaling.targetUtilizationPct) / 100;
  const least = limit > 0 ? Math.min(1, total) : MIN_TARGET;
  return { target: Math.max(share, least), total };
}

/**
 * Whether requests wait that no sandbox may take, ready or starting. The first sandbox starts without panic.
 */
function exceedsLimit(limit: number, present: number, { ready, starting }: CurrentScale): boolean {
  return limit > 0 && present > limit * Math.max(1, ready + starting);
}

/**
 * Returns the capacity that is left after the load and the burst capacity. Below zero, requests may have to
 * wait. It is 0 if no burst capacity is wanted, and -1 if that is unlimited.
 */
function excessBurstOf(burstCapacity: number, capacity: number, load: number): number {
  return burstCapacity > 0 ? Math.floor(capacity - burstCapacity - load) : burstCapacity;
}
