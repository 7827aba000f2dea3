/**
 * A canary is a revision that the leader gives traffic in steps, unless it fails more often than its
 * baseline, the revision before it (ADR 40). Its state is part of the function's replicated record. The
 * leader judges each step (canaries.ts), and commits the verdict.
 */

export interface CanaryPlan {
  /**
   * The canary's shares of the traffic: rising percentages from 1 to 99. After the last one the revision gets
   * all traffic.
   */
  readonly steps: readonly number[];
  /** The shortest duration of a step. */
  readonly stepMs: number;
}

/**
 * A canary is `canceled` if a deployment or a change of traffic has ended it without giving it all traffic.
 */
export const CANARY_STATES = ['running', 'completed', 'rolled-back', 'canceled'] as const;

/**
 * The state of a canary. `revision` and `baseline` are numbers of revisions, and while it runs, these two
 * have all traffic.
 */
export interface Canary extends CanaryPlan {
  readonly revision: number;
  readonly baseline: number;
  /** The index of the current step, or of the one in which the canary ended. */
  readonly step: number;
  readonly state: (typeof CANARY_STATES)[number];
  /**
   * The evidence for the last verdict, or how a user has ended the canary. It is empty while the first step
   * runs.
   */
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

/** Returns the canary after a verdict: rolled back, at its next step, or completed after the last one. */
export function afterVerdict(canary: Canary, { hasPassed, reason }: CanaryVerdict): Canary {
  if (!hasPassed) return { ...canary, reason, state: 'rolled-back' };
  const step = canary.step + 1;
  return step < canary.steps.length ? { ...canary, reason, step } : { ...canary, reason, state: 'completed' };
}
