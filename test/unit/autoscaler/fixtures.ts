/** Specifications that scale, with Knative's defaults; and a clock in seconds, which reads better. */
import type { FunctionSpec, ScalingSpec } from '../../../src/core/model/function.ts';
import { RevisionScaler, type ScaleDecision } from '../../../src/core/autoscaler/revision-scaler.ts';
import { explain } from '../../../src/core/autoscaler/explanation.ts';
import { functionSpec } from '../../fixtures/functions.ts';

export interface Knobs extends Partial<ScalingSpec> {
  /** Limit of requests at once; 0 is none. */
  readonly concurrency?: number;
}

/** One sandbox for each request at once, where nothing else is said. */
export function specWith({ concurrency, ...scaling }: Knobs = {}): FunctionSpec {
  return functionSpec({
    routing: { concurrency: concurrency ?? 0 },
    scaling: { target: 1, targetUtilizationPct: 100, ...scaling },
  });
}

/**
 * A scaler that is told the load and asked for a decision, each time with as many sandboxes as it wanted the
 * time before.
 */
export class Scaled {
  readonly scaler: RevisionScaler;
  ready = 0;
  starting = 0;
  #decision: ScaleDecision | undefined;
  #atMs = 0;

  constructor(knobs: Knobs = {}, sinceSeconds = 0) {
    this.scaler = new RevisionScaler(specWith(knobs), sinceSeconds * 1_000);
  }

  load(seconds: number, load: number): void {
    this.scaler.observe(seconds * 1_000, load);
  }

  /** Decides; what it wants is there at once. @returns the scale */
  at(seconds: number, min?: number): number {
    this.decide(seconds, min);
    this.ready = this.desired;
    this.starting = 0;
    return this.desired;
  }

  /**
   * Decides, and nothing comes of it.
   * @param min another minimum than the specification's
   * @returns the scale
   */
  decide(seconds: number, min?: number): number {
    this.#atMs = seconds * 1_000;
    this.#decision = this.scaler.decide(this.#atMs, { ready: this.ready, starting: this.starting }, min);
    return this.#decision.desired;
  }

  get desired(): number {
    return this.#decision?.desired ?? 0;
  }

  get panics(): boolean {
    return this.#decision?.why.panicUntilMs !== undefined;
  }

  get settled(): boolean {
    return this.#decision?.settled === true;
  }

  get reason(): string {
    return this.#decision === undefined ? '' : explain(this.#decision.why, this.#atMs);
  }
}
