/** Bugs in the replicated state machine. */
import type { Mutant } from '../mutant.ts';

const STATE = 'src/core/metadata/metadata-state.ts';
const FUNCTIONS = 'src/core/metadata/function-table.ts';
const CHANGES = 'src/core/metadata/changes.ts';
const TABLE = 'src/core/metadata/request-table.ts';

export const metadata: readonly Mutant[] = [
  {
    id: 'deleted-name-before-version',
    group: 'raft',
    title: 'a deleted name keeps its access while replicas of the last release, which do not, may still run',
    source: 'own',
    edits: [
      {
        file: 'src/core/metadata/deleted-name-table.ts',
        find: 'clusterVersion >= CAPABILITIES.deletedNames)',
        replace: 'clusterVersion >= CAPABILITIES.deletedNames - 1)',
      },
    ],
    checks: ['tests'],
    tests: ['test/property/metadata/deleted-names.test.ts'],
  },
  {
    id: 'request-ids-not-asked',
    group: 'raft',
    title: 'a retry takes effect a second time',
    source: 'own',
    edits: [
      {
        file: TABLE,
        find: '    const known = this.#requests.get(keyOf(id));\n    if (known !== undefined) {',
        replace:
          '    const known = this.#requests.get(keyOf(id));\n    if (known !== undefined && known.fingerprint !== fingerprint) {',
      },
      {
        file: TABLE,
        find: '    if (this.#requests.size <= this.#capacity) return undefined;',
        replace: '    if (this.#requests.size < this.#capacity) return undefined;',
      },
    ],
    checks: ['sim'],
  },
  {
    id: 'generation-not-compared',
    group: 'raft',
    title: '`ifGeneration` is not looked at',
    source: 'own',
    edits: [
      {
        file: FUNCTIONS,
        find: 'if (command.ifGeneration !== undefined && command.ifGeneration !== generation) {',
        replace: 'if (command.ifGeneration !== undefined && command.ifGeneration < 0) {',
      },
      {
        file: 'src/control-plane/functions/preparation.ts',
        find: 'if (ifGeneration !== undefined && generation !== ifGeneration)',
        replace: 'if (ifGeneration !== undefined && generation < 0)',
      },
    ],
    checks: ['sim'],
  },
  {
    id: 'snapshot-without-request-ids',
    group: 'raft',
    title: 'a snapshot leaves the table of request ids out',
    source: 'own',
    edits: [
      { file: STATE, find: '      requests: this.#requests.list(),\n', replace: '      requests: [],\n' },
    ],
    checks: ['sim'],
  },
  {
    id: 'eviction-floor-forgotten',
    group: 'raft',
    title: 'the table forgets that it has forgotten: an evicted id takes effect again',
    source: 'own',
    edits: [{ file: TABLE, find: '    this.#evictedIndex = oldest[1].index;\n', replace: '' }],
    // Twice what the clients of a run have under way at once: what is still being tried seldom expires.
    conditions: [
      { file: 'src/lib/limits.ts', find: '  requestIds: 100_000,\n', replace: '  requestIds: 22,\n' },
    ],
    checks: ['sim'],
  },
  {
    id: 'uid-of-the-name',
    group: 'raft',
    title: 'a function that takes the name of a deleted one takes its identity too',
    source: 'own',
    edits: [
      {
        file: CHANGES,
        find: 'uid: current?.uid ?? functionUid(id),',
        replace:
          'uid: functionUid([...name].reduce((sum, char) => 31 * sum + (char.codePointAt(0) ?? 0), 7) % 1e9),',
      },
    ],
    checks: ['tests'],
    tests: ['test/unit/metadata'],
  },
  {
    id: 'request-of-its-proposer',
    group: 'raft',
    title: 'a request that the next leader proposes again, at a later time, is taken for another one',
    source: 'own',
    edits: [
      {
        file: FUNCTIONS,
        find: 'withoutDefaults(counted), ...asked, spec }));',
        replace: 'withoutDefaults(counted), ...asked, spec, deployment: _by }));',
      },
    ],
    checks: ['tests'],
  },
  {
    id: 'pruned-with-traffic',
    group: 'raft',
    title: 'a revision that still has traffic or a tag goes with the old ones',
    source: 'own',
    edits: [{ file: CHANGES, find: 'i >= from || isInUse(record, revision)', replace: 'i >= from' }],
    checks: ['tests'],
  },
  {
    id: 'rounded-away',
    group: 'raft',
    title: 'what rounding takes from the others is nobody’s traffic',
    source: 'own',
    edits: [
      {
        file: CHANGES,
        find: 'if (rest-- > 0) share.percent++;',
        replace: 'if (rest-- > 100) share.percent++;',
      },
    ],
    checks: ['tests'],
    tests: ['test/unit/metadata'],
  },
  {
    id: 'number-given-again',
    group: 'raft',
    title: 'revisions are numbered by how many are kept, and not by how many there were',
    source: 'own',
    edits: [
      {
        file: CHANGES,
        find: 'return (current?.revisions.at(-1)?.number ?? 0) + 1;',
        replace: 'return (current?.revisions.length ?? 0) + 1;',
      },
    ],
    checks: ['tests'],
  },
  {
    id: 'revision-of-a-lost-epoch',
    group: 'raft',
    title: 'a revision made after a recovery by force has the id of one that was lost by it',
    source: 'own',
    edits: [
      { file: CHANGES, find: 'id = revisionId(index, epoch)', replace: 'id = revisionId(index + 0 * epoch)' },
    ],
    checks: ['tests'],
  },
];
