/**
 * A function that appends each of its runs to a file, which survives all kills, and the reader of that file.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Play } from '../play.ts';
import type { Outcome, TimedRun } from '../verifiers/calls.ts';

/** The body of a call. */
export interface Work {
  readonly takesMs: number;
  /** By attempt; 200 after the last. */
  readonly statuses: readonly number[];
  /** Only makes the request large. */
  readonly padding?: string;
  /** Of the response's body. */
  readonly resultBytes?: number;
}

/** Each line is one `write` in append mode, so the lines of several sandboxes do not mix. */
const SOURCE = `import { openSync, writeSync } from 'node:fs';
let file;
export default async (request, env, { callId: id, attempt, sandbox }) => {
  const record = (more) =>
    writeSync((file ??= openSync(env.JOURNAL, 'a')), JSON.stringify({ id, attempt, sandbox, wallMs: Date.now(), ...more }) + '\\n');
  record({});
  const { takesMs = 0, statuses = [], resultBytes = 4, id: of, state } = await request.json();
  if (takesMs > 0) await new Promise((resolve) => setTimeout(resolve, takesMs));
  const status = statuses[attempt - 1] ?? 200;
  record({ status, outcome: of && [of, state] });
  return new Response('.'.repeat(resultBytes), { status });
};
`;

interface Line {
  readonly id: string;
  readonly attempt: number;
  readonly sandbox: string;
  readonly wallMs: number;
  /** Absent at the start of a run. */
  readonly status?: number;
  readonly outcome?: readonly [id: string, state: string];
}

export class RunJournal {
  readonly #play: Play;
  readonly #path: string;

  constructor(play: Play) {
    this.#play = play;
    this.#path = join(play.stage.directory, 'runs.jsonl');
  }

  /** @param functions their keys, by name */
  async deploy(functions: Readonly<Record<string, object>>): Promise<void> {
    const { stage } = this.#play;
    const file = join(stage.directory, 'journal.mjs');
    writeFileSync(file, SOURCE);
    writeFileSync(this.#path, '');
    await stage.baton('deploy', file, '--name', 'journal', '--no-trial');
    const { spec } = await stage.api.call('getFunction', { name: 'journal' });
    const code = { artifact: spec?.artifact, entry: spec?.entry, env: { JOURNAL: this.#path } };
    for (const [name, keys] of Object.entries(functions))
      await this.#play.deploy([name], { ...code, ...keys });
  }

  read(): { readonly runs: readonly TimedRun[]; readonly outcomes: readonly Outcome[] } {
    const { chronicle } = this.#play;
    const texts = readFileSync(this.#path, 'utf8').split('\n').slice(0, -1);
    const lines = texts.map((text) => JSON.parse(text) as Line);
    const keyOf = ({ id, attempt, sandbox }: Line): string => `${id} ${attempt} ${sandbox}`;
    const ends = new Map(lines.flatMap((line) => (line.status === undefined ? [] : [[keyOf(line), line]])));
    const workers = this.#workersOf(new Set(lines.map(({ sandbox }) => sandbox)));
    const runs = lines
      .filter(({ status }) => status === undefined)
      .map((line): TimedRun => {
        const end = ends.get(keyOf(line));
        return {
          id: line.id,
          attempt: line.attempt,
          worker: workers.get(line.sandbox) ?? '',
          startMs: chronicle.atWall(line.wallMs),
          end: end && { atMs: chronicle.atWall(end.wallMs), status: end.status ?? 0 },
        };
      });
    const outcomes = lines.flatMap(({ id, outcome }) =>
      outcome === undefined ? [] : [{ callId: id, of: outcome[0], state: outcome[1] }],
    );
    return { runs, outcomes };
  }

  #workersOf(sandboxes: ReadonlySet<string>): Map<string, string> {
    const { stage } = this.#play;
    const workers = new Map<string, string>();
    for (const worker of stage.ids('worker')) {
      const log = stage.logSince(worker, 0);
      for (const sandbox of sandboxes) if (log.includes(`"${sandbox}"`)) workers.set(sandbox, worker);
    }
    return workers;
  }
}
