/** Bugs of pausing and resuming sandboxes. */
import type { Edit, Mutant } from '../mutant.ts';

const LEADER = 'src/core/leader/sandboxes/pausing.ts';
const UNIT = ['test/unit/leader/pausing.test.ts', 'test/unit/worker/pausing.test.ts'];
const HISTORIES = ['test/property/recovery/recovery.test.ts'];

const mutant = (id: string, title: string, edit: Edit, tests: readonly string[]): Mutant => ({
  id,
  group: 'recovery',
  title,
  source: 'own',
  edits: [edit],
  checks: ['tests'],
  tests,
});

export const pausing: readonly Mutant[] = [
  mutant(
    'resumes-any-revision',
    'a create resumes a sandbox of another revision of its function',
    {
      file: 'src/core/worker/pause-cache.ts',
      find: 'isSameRevision(paused, create))',
      replace: '(isSameRevision(paused, create) || paused.create.name === create.name))',
    },
    HISTORIES,
  ),
  mutant(
    'paused-for-ever',
    'paused sandboxes outlive their revision',
    {
      file: 'src/core/leader/sandboxes/paused-index.ts',
      find: 'if (this.#byRevision.has(id)) this.unchecked.add(id);',
      replace: 'if (!this.#byRevision.has(id)) this.unchecked.add(id);',
    },
    UNIT,
  ),
  mutant(
    'paused-unacknowledged',
    'a sandbox is paused although a data plane that is cut off still uses it',
    {
      file: LEADER,
      find: 'if (!live && heardMs + s.options.leaseMs >= readySinceMs) return false;',
      replace: 'if (!live && heardMs < 0 && readySinceMs < 0) return false;',
    },
    UNIT,
  ),
  mutant(
    'evicted-during-reconstruction',
    'a new leader evicts paused sandboxes during reconstruction',
    {
      file: LEADER,
      find: '  if (!s.isReconstructed) return;\n',
      replace: '',
    },
    UNIT,
  ),
  mutant(
    'paused-takes-room',
    'a worker refuses a create for a slot that a paused sandbox has',
    {
      file: 'src/core/worker/worker-core.ts',
      find: "this.#forgetPaused(paused, '');\n    this.#evict(this.#cache.takeExcess(nowMs));",
      replace: "this.#forgetPaused(paused, '');",
    },
    UNIT,
  ),
];
