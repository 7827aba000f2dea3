/**
 * The results of many runs, in one file of JSON: replaced in one step after each run, so that the file is
 * complete and can be resumed after any interruption.
 */
import { mkdirSync, readFileSync } from 'node:fs';
import { z } from 'zod';
import { isSameCode } from '../cluster/commit.ts';
import { replaceFile, writable } from '../cluster/result-file.ts';
import { BatonError, explain } from '../src/lib/errors.ts';
import type { Timeline } from './histories/chronicle.ts';
import type { Verdict } from './verifiers/verdict.ts';

/** One run, with further keys of its scenario. */
export interface RunRow {
  readonly scenario: string;
  readonly seed: number;
  readonly ok: boolean;
  readonly verdicts: Readonly<Record<string, Verdict>>;
  /** How many of each kind. */
  readonly faults: Readonly<Record<string, number>>;
  readonly leaderChanges: number;
  readonly wallSeconds: number;
  /**
   * The command that repeats the run. It also distinguishes runs of the same scenario and seed with other
   * options.
   */
  readonly command: string;
  /** The code that was tested (cluster/commit.ts). */
  readonly commit: string;
  /** Undefined: the run broke before there were any. */
  readonly timeline?: Timeline | undefined;
  readonly [figure: string]: unknown;
}

const numbers = z.array(z.number());
const text = z.string();
const timelineSchema = z.object({
  binMs: z.number(),
  endMs: z.number(),
  served: numbers,
  failed: numbers,
  worstMs: numbers,
  leaders: z.array(z.object({ id: text, term: z.number(), fromMs: z.number(), toMs: z.number() })),
  faults: z.array(z.object({ kind: text, target: text, fromMs: z.number(), toMs: z.number(), proof: text })),
}) satisfies z.ZodType<Timeline>;

const rowSchema = z.looseObject({
  scenario: text,
  seed: z.number(),
  ok: z.boolean(),
  verdicts: z.record(text, z.object({ ok: z.boolean(), what: text })),
  faults: z.record(text, z.number()),
  leaderChanges: z.number(),
  wallSeconds: z.number(),
  command: text,
  commit: text.default('unknown'),
  timeline: timelineSchema.optional(),
}) satisfies z.ZodType<RunRow>;

const fileSchema = z.object({ rows: z.array(rowSchema) });

export class Results {
  readonly #path: string | undefined;
  readonly #rows: Map<string, RunRow>;
  /** Commands of the runs that belong together; others may be in the file. */
  readonly #planned: readonly string[];
  readonly #commit: string;
  /** Commands of the runs of this process, whatever its code. */
  readonly #played = new Set<string>();

  private constructor(
    path: string | undefined,
    planned: readonly string[],
    rows: readonly RunRow[],
    commit: string,
  ) {
    this.#path = path;
    this.#commit = commit;
    this.#planned = planned;
    this.#rows = new Map(rows.map((row) => [row.command, row]));
  }

  /**
   * @param path undefined: nothing is written
   * @param commit of the code under test: runs of other code are repeated
   * @throws BatonError `invalid-argument` when the file cannot be gone on from, or its directory is not there
   */
  static open(
    path: string | undefined,
    planned: readonly string[],
    isResumed: boolean,
    commit: string,
  ): Results {
    writable('json', path);
    const rows = path !== undefined && isResumed ? readRows(path) : [];
    return new Results(path, planned, rows, commit);
  }

  get rows(): readonly RunRow[] {
    return [...this.#rows.values()];
  }

  /** The run passed with this code. */
  isGood(command: string): boolean {
    const row = this.#rows.get(command);
    if (row?.ok !== true) return false;
    return this.#played.has(command) || isSameCode(row.commit, this.#commit);
  }

  /** Planned runs that passed with other code. */
  get outdated(): number {
    return this.#planned.filter((command) => this.#rows.get(command)?.ok === true && !this.isGood(command))
      .length;
  }

  /** Replaces an earlier row of the same run or adds one, and writes the file. */
  add(row: RunRow): void {
    this.#played.add(row.command);
    this.#rows.set(row.command, row);
    this.write();
  }

  /** All planned runs passed. */
  get ok(): boolean {
    return this.#planned.every((command) => this.isGood(command));
  }

  /** Sums over all rows; passed and failed runs are counted among the planned ones. */
  write(): void {
    if (this.#path === undefined) return;
    const { rows } = this;
    const planned = new Set(this.#planned);
    const faults: Record<string, number> = {};
    for (const row of rows)
      for (const [kind, count] of Object.entries(row.faults)) faults[kind] = (faults[kind] ?? 0) + count;
    const all = {
      ok: this.ok,
      planned: this.#planned.length,
      runs: rows.length,
      failed: rows.filter(({ command, ok }) => !ok && planned.has(command)).length,
      faults,
      leaderChanges: rows.reduce((sum, row) => sum + row.leaderChanges, 0),
      wallSeconds: Math.round(rows.reduce((sum, row) => sum + row.wallSeconds, 0)),
      rows,
    };
    replaceFile(this.#path, `${JSON.stringify(all, undefined, 1)}\n`);
  }
}

/** @throws BatonError `invalid-argument` that names the flag */
export function makeDirectory(flag: string, directory: string): void {
  try {
    mkdirSync(directory, { recursive: true });
  } catch (error) {
    throw unusable(flag, `cannot create ${directory}: ${explain(error)}`, 'choose another directory');
  }
}

/**
 * The seed of an earlier campaign, to resume it.
 * @returns undefined when there was no run yet
 * @throws BatonError `invalid-argument` when there were several
 */
export function seedOf(path: string): number | undefined {
  const seeds = [...new Set(readRows(path).map(({ seed }) => seed))].sort((a, b) => a - b);
  if (seeds.length > 1)
    throw unusable(
      '--seed',
      `missing: ${path} has runs of ${seeds.length} seeds`,
      `use the same --seed and --seeds as before; the file has seeds ${seeds[0]} to ${seeds.at(-1)}`,
    );
  return seeds[0];
}

function readRows(path: string): RunRow[] {
  let text: string;
  try {
    text = readFileSync(path, 'utf8');
  } catch (error) {
    // The file does not exist before the first run.
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return [];
    throw unusable('--json', explain(error), 'choose another file');
  }
  const hint = 'give the file that the interrupted run wrote, or omit --resume to overwrite it';
  try {
    const { data, error } = fileSchema.safeParse(JSON.parse(text));
    if (data !== undefined) return data.rows;
    const [issue] = error.issues;
    throw unusable(
      '--json',
      `${path} is not a results file: ${issue?.path.join('.')}: ${issue?.message}`,
      hint,
    );
  } catch (error) {
    if (error instanceof BatonError) throw error;
    throw unusable('--json', `${path} is not a results file: ${explain(error)}`, hint);
  }
}

function unusable(flag: string, what: string, hint: string): BatonError {
  return new BatonError('invalid-argument', `${flag}: ${what}`, { fields: { path: flag }, hint });
}
