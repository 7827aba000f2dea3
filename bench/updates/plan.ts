/** Which change is made when. */
import { BatonError } from '../../src/lib/errors.ts';
import type { Prng } from '../../src/lib/prng.ts';

export const CHANGE_KINDS = ['deployment', 'traffic', 'rollback'] as const;
export type ChangeKind = (typeof CHANGE_KINDS)[number];

export type ChangeCounts = Readonly<Record<ChangeKind, number>>;

export const NO_CHANGES: ChangeCounts = { deployment: 0, traffic: 0, rollback: 0 };

export interface PlannedChange {
  readonly kind: ChangeKind;
  readonly dueMs: number;
}

/** Within its share of the run: a rollback comes after a deployment. */
const PLACE: Readonly<Record<ChangeKind, number>> = { deployment: 0, traffic: 0.5, rollback: 0.9 };

/** @throws BatonError `invalid-argument` */
export function demandPossible({ deployment, rollback }: ChangeCounts): void {
  if (rollback <= deployment) return;
  throw new BatonError(
    'invalid-argument',
    `--rollbacks: ${rollback} rollbacks need at least as many deployments`,
    {
      hint: `at most ${deployment}`,
    },
  );
}

/** Each kind is spread evenly over the run, and so are all together. */
export function planChanges(counts: ChangeCounts, lastsMs: number): readonly PlannedChange[] {
  const all = CHANGE_KINDS.flatMap((kind) =>
    Array.from({ length: counts[kind] }, (_, i) => ({ kind, at: (i + PLACE[kind]) / counts[kind] })),
  );
  all.sort((a, b) => a.at - b.at);
  return all.map(({ kind }, i) => ({ kind, dueMs: ((i + 0.5) / all.length) * lastsMs }));
}

/** The latest revision that has traffic shares it with the one before. */
export function splitTraffic(
  traffic: Readonly<Record<number, number>>,
  random: Prng,
): Record<number, number> {
  const latest = Math.max(...Object.keys(traffic).map(Number));
  const percent = 5 + random.below(91);
  return { [latest]: percent, [latest - 1]: 100 - percent };
}
