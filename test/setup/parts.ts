/** Selects and runs the parts of a long test command. */
import type { Flags } from './flags.ts';
import type { Outcome, PartResults } from './part-results.ts';

export const PART_FLAGS = {
  list: { type: 'boolean' },
  only: { type: 'string' },
  shard: { type: 'string' },
  failed: { type: 'boolean' },
  missing: { type: 'boolean' },
} as const;

export const PART_FLAGS_HELP = `  --list            lists the parts, with their last results
  --only PART,…     runs these parts or groups, such as chaos,e2e/upgrade
  --shard I/N       runs every Nth part, from part I on
  --failed          runs the parts that failed, or have no result after Ctrl-C
  --missing         runs the parts that have not passed on this code. A part that skipped all its tests has
                    not passed`;

interface Choice {
  readonly only?: string | undefined;
  readonly shard?: string | undefined;
  readonly failed?: boolean | undefined;
  readonly missing?: boolean | undefined;
}

/** Aborts at Ctrl-C, and when the output is closed, as by `| head`. */
export function interruption(): AbortSignal {
  const interrupted = new AbortController();
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => interrupted.abort());
  process.stdout.on('error', () => interrupted.abort());
  return interrupted.signal;
}

export class Parts {
  readonly #all: readonly string[];
  readonly #results: PartResults;
  readonly #print: (text: string) => void;

  constructor(all: readonly string[], results: PartResults, print: (text: string) => void) {
    this.#all = all;
    this.#results = results;
    this.#print = print;
  }

  /** Shards are divided before results are read, so a resumed shard keeps its parts. */
  choose({ only, shard, failed, missing }: Choice, flags: Flags): readonly string[] {
    if (failed === true && missing === true)
      flags.refuse(
        '--failed: cannot be combined with --missing — use --missing, which includes failed parts',
      );
    const named = only === undefined ? this.#all : this.#named(only.split(','), flags);
    const own = shard === undefined ? named : shardOf(named, shard, flags);
    if (missing === true) return this.#results.missing(own);
    if (failed !== true) return own;
    if (own.every((part) => this.#results.read(part) === undefined))
      flags.refuse('--failed: these parts have not run in this checkout — omit the flag');
    return own.filter((part) => this.#hasFailed(part));
  }

  /** A name also selects the parts below it: `chaos` selects `chaos/blackout`. */
  #named(names: readonly string[], flags: Flags): readonly string[] {
    const isIn = (part: string, name: string): boolean => part === name || part.startsWith(`${name}/`);
    const unknown = names.find((name) => !this.#all.some((part) => isIn(part, name)));
    if (unknown !== undefined)
      flags.refuse(`--only: no part ${JSON.stringify(unknown)} — --list names the parts`);
    return this.#all.filter((part) => names.some((name) => isIn(part, name)));
  }

  #hasFailed(part: string): boolean {
    const state = this.#results.read(part)?.state;
    return state === 'FAILED' || state === 'unfinished';
  }

  /** Prints each part with its last result. */
  list(parts: readonly string[]): void {
    this.#print(this.#results.table(parts));
  }

  /** Continues after a failed part. @returns false if a part failed, or the run was interrupted */
  async run(
    parts: readonly string[],
    runPart: (part: string) => Promise<Outcome>,
    signal: AbortSignal,
  ): Promise<boolean> {
    const first = this.#results.commit();
    // An interruption must not erase a pass, not even one of an earlier commit.
    for (const part of parts)
      if (this.#results.read(part)?.state !== 'passed')
        this.#results.write(part, { state: 'unfinished', seed: this.#results.openSeed(part) }, first);
    const passed = new Set<string>();
    for (const [index, part] of parts.entries()) {
      if (signal.aborted) break;
      this.#print(`${part} (${index + 1} of ${parts.length})\n`);
      const commit = this.#results.commit();
      const beganMs = performance.now();
      const outcome = await runPart(part);
      if (signal.aborted) break;
      const seconds = Math.round((performance.now() - beganMs) / 1_000);
      this.#results.write(part, { ...outcome, seconds }, commit);
      if (outcome.state === 'passed') passed.add(part);
      this.list([part]);
    }
    const left = parts.filter((part) => !passed.has(part));
    this.#print(
      `\n${passed.size} of ${parts.length} parts passed${left.length > 0 ? '; the last results of the others:' : ''}\n`,
    );
    this.list(left);
    return !signal.aborted && !left.some((part) => this.#hasFailed(part));
  }
}

/** Deals the parts out in turn, because neighbours take similar times. */
function shardOf(parts: readonly string[], text: string, flags: Flags): readonly string[] {
  const [index = 0, count = 0] = /^(\d{1,4})\/(\d{1,4})$/.exec(text)?.slice(1).map(Number) ?? [];
  if (index < 1 || index > count)
    flags.refuse(
      `--shard: ${JSON.stringify(text)} is not a shard — write I/N with I from 1 to N, such as 2/8`,
    );
  return parts.filter((_, at) => at % count === index - 1);
}
