/**
 * Seeds that reproduce a bug which is fixed. A seed's history changes with the roles and the faults, so each
 * bug comes with an edit that plants it again, and regressions.long.test.ts checks that the seed still finds
 * it.
 */
import type { Edit } from '../../mutants/mutant.ts';
import type { Length } from '../options.ts';

export interface Regression {
  readonly bug: string;
  readonly edit: Edit;
  readonly length: Length;
  readonly seeds: readonly number[];
}

const REGRESSIONS: readonly Regression[] = [
  {
    bug: 'the simulated disk makes a later change of a directory durable before an earlier one',
    edit: {
      file: 'test/sim/sim-files.ts',
      find: 'this.#changes.splice(0, count)',
      replace: 'this.#changes.splice(Math.max(0, count - 1), Math.min(1, count))',
    },
    length: 'quick',
    seeds: [20_000],
  },
  {
    // Also scripted in test/unit/raft/incarnation.test.ts.
    bug: 'a replica that lost its directory after its clock was set back is ignored as an earlier incarnation',
    edit: {
      file: 'src/core/raft/rejoin.ts',
      find: 'if (reply.knownIncarnationMs >= s.incarnation.ms)',
      replace: 'if (false)',
    },
    length: 'long',
    seeds: [134],
  },
];

export function everyFailedSeed(): (Regression & { readonly seed: number })[] {
  return REGRESSIONS.flatMap((regression) => regression.seeds.map((seed) => ({ ...regression, seed })));
}
