/** Codecs for canaries in commands and snapshots. Each returns no key for an absent field. */
import {
  CANARY_STATES,
  type Canary,
  type CanaryPlan,
  type CanaryVerdict,
} from '../core/model/functions/canary.ts';
import type * as wire from './gen/baton/v1/metadata.ts';
import { oneOf } from './wire-error.ts';

const stateFrom = oneOf('state', CANARY_STATES);

export function planFrom(message: wire.CanaryPlan | undefined): { canary?: CanaryPlan } {
  return message === undefined ? {} : { canary: { steps: message.steps, stepMs: message.stepMs } };
}

export function verdictFrom(message: wire.CanaryVerdict | undefined): { verdict?: CanaryVerdict } {
  if (message === undefined) return {};
  const { revision, hasPassed, reason } = message;
  return { verdict: { revision, hasPassed, reason } };
}

export function canaryFrom(message: wire.Canary | undefined): { canary?: Canary } {
  if (message === undefined) return {};
  const { steps, stepMs, revision, baseline, step, state, reason } = message;
  return { canary: { steps, stepMs, revision, baseline, step, state: stateFrom(state), reason } };
}
