/** A canary: a revision that the leader gives traffic in steps, unless it fails more often than the revision before it (ADR 40). */

export interface CanaryPlan {
  /** Rising percentages from 1 to 99. After the last one the revision gets all traffic. */
  readonly steps: readonly number[];
  /** The shortest duration of a step. */
  readonly stepMs: number;
}

/** `canceled`: a deployment or a change of traffic has ended it. */
export const CANARY_STATES = ['running', 'completed', 'rolled-back', 'canceled'] as const;

/** Revisions are given by number. While it runs, these two have all traffic. */
export interface Canary extends CanaryPlan {
  readonly revision: number;
  readonly baseline: number;
  /** Index of the current step, or of the one in which it ended. */
  readonly step: number;
  readonly state: (typeof CANARY_STATES)[number];
  /** The evidence for the last verdict, or the cause of a cancellation. Empty in the first step. */
  readonly reason: string;
}

/** The leader's decision about the current step. */
export interface CanaryVerdict {
  readonly revision: number;
  readonly hasPassed: boolean;
  readonly reason: string;
}

export function runningCanary(record: { readonly canary?: Canary } | undefined): Canary | undefined {
  return record?.canary?.state === 'running' ? record.canary : undefined;
}

export const stepPercent = ({ steps, step }: Canary): number => steps[step] ?? 100;

export function afterVerdict(canary: Canary, { hasPassed, reason }: CanaryVerdict): Canary {
  if (!hasPassed) return { ...canary, reason, state: 'rolled-back' };
  const step = canary.step + 1;
  return step < canary.steps.length ? { ...canary, reason, step } : { ...canary, reason, state: 'completed' };
}
