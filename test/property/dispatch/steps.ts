/** What happens in a random history of a dispatcher. */
import * as fc from 'fast-check';

export const UIDS = [7, 8] as const;

export type Step =
  /** `which` 0: as the routes say; otherwise one revision by itself, counted back from the latest. */
  | { readonly kind: 'submit'; readonly uid: number; readonly which: number; readonly waitMs: number }
  | {
      readonly kind: 'put';
      readonly uid: number;
      readonly back: number;
      readonly sandbox: number;
      readonly own: boolean;
    }
  | { readonly kind: 'withdraw'; readonly uid: number; readonly back: number; readonly sandbox: number }
  | { readonly kind: 'deploy'; readonly uid: number; readonly concurrency: number; readonly percent: number }
  | { readonly kind: 'roll-back'; readonly uid: number }
  | { readonly kind: 'delete'; readonly uid: number }
  | {
      readonly kind: 'owner';
      readonly uid: number;
      readonly back: number;
      readonly who: 'self' | 'other' | 'none';
    }
  | { readonly kind: 'finish' | 'refuse' | 'requeue' | 'quarantine'; readonly pick: number }
  | { readonly kind: 'hop-done' | 'hop-refused'; readonly pick: number }
  | { readonly kind: 'cancel'; readonly pick: number }
  | { readonly kind: 'time'; readonly ms: number };

const of = <T extends string>(...kinds: T[]): fc.Arbitrary<T> => fc.constantFrom(...kinds);
const uid = fc.constantFrom(...UIDS);
/** Mostly the latest revision; -1 is one that has not been told of yet. */
const back = fc.constantFrom(0, 0, 0, 0, 1, 1, 2, -1);
const sandbox = fc.nat(2);
const pick = fc.nat(50);

export const step: fc.Arbitrary<Step> = fc.oneof(
  {
    weight: 12,
    arbitrary: fc.record({
      kind: of('submit'),
      uid,
      which: fc.constantFrom(0, 0, 0, 0, 1, 2),
      waitMs: fc.integer({ min: 1, max: 400 }),
    }),
  },
  {
    weight: 8,
    arbitrary: fc.record({
      kind: of('put'),
      uid,
      back,
      sandbox,
      own: fc.constantFrom(true, true, true, false),
    }),
  },
  { weight: 2, arbitrary: fc.record({ kind: of('withdraw'), uid, back, sandbox }) },
  {
    weight: 3,
    arbitrary: fc.record({
      kind: of('deploy'),
      uid,
      concurrency: fc.nat(2),
      percent: fc.constantFrom(100, 100, 50, 10),
    }),
  },
  { weight: 1, arbitrary: fc.record({ kind: of('roll-back'), uid }) },
  { weight: 1, arbitrary: fc.record({ kind: of('delete'), uid }) },
  {
    weight: 3,
    arbitrary: fc.record({ kind: of('owner'), uid, back, who: of('self', 'self', 'other', 'none') }),
  },
  {
    weight: 12,
    arbitrary: fc.record({ kind: of('finish', 'finish', 'refuse', 'requeue', 'quarantine'), pick }),
  },
  { weight: 4, arbitrary: fc.record({ kind: of('hop-done', 'hop-refused'), pick }) },
  { weight: 1, arbitrary: fc.record({ kind: of('cancel'), pick }) },
  { weight: 4, arbitrary: fc.record({ kind: of('time'), ms: fc.integer({ min: 1, max: 300 }) }) },
);
