/**
 * Validates the plan of a canary, and converts its state to an API message. A canary is a deployment whose
 * traffic rises in steps, and which is rolled back if the new revision fails. The handlers and the command
 * line share these parsers.
 */
import type { CanaryPlan } from '../../core/model/functions/canary.ts';
import type { FunctionRecord } from '../../core/model/function.ts';
import { limits } from '../../lib/limits.ts';
import type * as api from '../../wire/gen/baton/api/v1/api.ts';
import type { LeaderState } from '../server/backend.ts';
import { invalidField } from './invalid.ts';

const DEFAULT_STEP_MS = 60_000;
const MIN_STEP_MS = 100;
const STEPS_HINT = `give up to ${limits.canarySteps} rising percentages from 1 to 99, such as 10,50`;

/** Parses a list of percentages, such as `10,50`. */
export function parseSteps(text: string, path: string): api.CanarySteps {
  const words = text.split(',').map((word) => /^\s*(\d{1,3})\s*%?\s*$/.exec(word)?.[1]);
  if (!words.includes(undefined)) return { percents: words.map(Number) };
  throw invalidField(path, `${JSON.stringify(text.slice(0, 40))} is not a list of percentages`, STEPS_HINT);
}

/**
 * Returns the plan of a request, or undefined if it asks for no canary. A last step of 100 is implied, and
 * may be given. The second parameter has the names of the two fields in errors.
 */
export function planOf(
  { canary, stepMs }: Pick<api.PutFunctionRequest, 'canary' | 'stepMs'>,
  [stepsPath, stepPath]: readonly [string, string] = ['canary', 'stepMs'],
): CanaryPlan | undefined {
  if (canary === undefined) {
    if (stepMs === undefined) return undefined;
    throw invalidField(stepPath, `requires ${stepsPath}`, `add ${stepsPath}, or remove ${stepPath}`);
  }
  const steps = canary.percents.at(-1) === 100 ? canary.percents.slice(0, -1) : canary.percents;
  const isRising = steps.every((percent, i) => percent > (steps[i - 1] ?? 0) && percent < 100);
  if (!isRising || steps.length === 0 || steps.length > limits.canarySteps)
    throw invalidField(stepsPath, 'not a valid list of steps', STEPS_HINT);
  if (
    stepMs !== undefined &&
    !(Number.isInteger(stepMs) && stepMs >= MIN_STEP_MS && stepMs <= limits.canaryStepMs)
  )
    throw invalidField(stepPath, 'out of range', `give a duration from ${MIN_STEP_MS} ms to one day`);
  return { steps, stepMs: stepMs ?? DEFAULT_STEP_MS };
}

/**
 * Returns the field `canary` of a reply, if the function has one. While it runs, the field compares the new
 * revision's requests with those of the baseline, the revision that it replaces. `laggards` are the data
 * planes that have not confirmed the present shares of traffic.
 */
export function canaryView(record: FunctionRecord, leader: LeaderState): { canary?: api.Canary } {
  const { uid, canary } = record;
  if (canary === undefined) return {};
  const step = leader.canary(uid);
  const laggards = leader.laggardsOf(record);
  if (step === undefined) return { canary: { ...canary, laggards } };
  const { own, baseline, leftMs, waiting } = step;
  const progress = {
    leftMs,
    requests: own.requests,
    errors: own.errors,
    baselineRequests: baseline.requests,
    baselineErrors: baseline.errors,
  };
  return { canary: { ...canary, reason: waiting, progress, laggards } };
}
