/**
 * The last result of each part of a long test command, with the commit and the Node that it ran on. Each part
 * has a file of its own, so shards can run at the same time, and the folders of several machines can be
 * copied into one. Passes on committed code also go into the repository (passes.ts).
 */
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { changesSince, describeCommit, isBetween, isCommit, isSameCode } from '../../cluster/commit.ts';
import { packageRoot } from '../../src/hosting/package-root.ts';
import { readPasses, writePass, type Pass } from './passes.ts';

export const CANDIDATE_FILE = 'test/release/candidate.json';

export interface Outcome extends Pick<Pass, 'seconds' | 'skippedTests' | 'seed'> {
  /**
   * `unfinished`: a run selected the part, and was interrupted. `skipped`: this machine could run none of its
   * tests.
   */
  readonly state: 'passed' | 'FAILED' | 'skipped' | 'unfinished';
}

export type Result = Outcome & Pass;

export class PartResults {
  readonly #checkout: string;
  readonly #tier: string;

  /** @param tier the command `test:TIER` */
  constructor(tier: string, checkout: string = packageRoot()) {
    this.#checkout = checkout;
    this.#tier = tier;
  }

  /** The code in the checkout now. */
  commit(): string {
    return describeCommit(this.#checkout);
  }

  /** Throws if the repository's file is damaged, which would otherwise stop a run at the end of a part. */
  checkPasses(): void {
    readPasses(this.#checkout);
  }

  /** The later one of this checkout's result and the repository's pass. */
  read(part: string): Result | undefined {
    const file = this.#fileOf(part);
    const own = existsSync(file) ? (JSON.parse(readFileSync(file, 'utf8')) as Result) : undefined;
    const pass = readPasses(this.#checkout)[`${this.#tier}/${part}`];
    if (pass === undefined || (own !== undefined && own.state !== 'skipped' && own.at >= pass.at)) return own;
    return { state: 'passed', ...pass };
  }

  /**
   * The seed of a run that has not passed. The next run repeats it, so that another seed does not hide the
   * failure.
   */
  openSeed(part: string): number | undefined {
    const result = this.read(part);
    return result?.state === 'passed' ? undefined : result?.seed;
  }

  /** A failure on committed code removes the part's pass from the repository. */
  async write(part: string, { state, ...outcome }: Outcome, commit: string): Promise<void> {
    const run: Pass = { commit, node: process.versions.node, at: new Date().toISOString(), ...outcome };
    const result: Result = { state, ...run };
    const file = this.#fileOf(part);
    mkdirSync(dirname(file), { recursive: true });
    // A full disk must not leave half a result.
    writeFileSync(`${file}.new`, `${JSON.stringify(result)}\n`);
    renameSync(`${file}.new`, file);
    if (isCommit(commit) && (state === 'passed' || state === 'FAILED'))
      await writePass(this.#checkout, `${this.#tier}/${part}`, state === 'passed' ? run : undefined);
  }

  /**
   * The commit on which this version's complete run began. After a fix, only the parts that it can affect are
   * repeated.
   */
  candidate(): string | undefined {
    const read = (file: string): { readonly version?: string; readonly commit?: string } => {
      const path = join(this.#checkout, file);
      return existsSync(path) ? (JSON.parse(readFileSync(path, 'utf8')) as object) : {};
    };
    const { version, commit } = read(CANDIDATE_FILE);
    return version === read('package.json').version ? commit : undefined;
  }

  /**
   * The parts that have not passed on the present code.
   * @param since a pass also counts on this commit, and on those between it and HEAD
   */
  missing(parts: readonly string[], since: string | undefined = this.candidate()): readonly string[] {
    const present = this.commit();
    const counts = oncePerCommit(
      (commit) =>
        isSameCode(commit, present, this.#checkout) ||
        (since !== undefined && isBetween(since, commit, this.#checkout)),
    );
    return parts.filter((part) => {
      const result = this.read(part);
      return result?.state !== 'passed' || !counts(result.commit);
    });
  }

  /** Whether it names HEAD or an earlier commit of its history. */
  isInHistory(revision: string): boolean {
    return isBetween(revision, 'HEAD', this.#checkout);
  }

  /** One line for each part, with its last result and the changes since then. */
  table(parts: readonly string[]): string {
    const width = Math.max(0, ...parts.map((part) => part.length));
    const historyOf = oncePerCommit((commit) => historyText(commit, this.#checkout));
    const textOf = (result: Result | undefined): string =>
      result === undefined ? 'not run' : `${resultText(result)}${historyOf(result.commit)}`;
    return parts.map((part) => `${part.padEnd(width)}  ${textOf(this.read(part))}\n`).join('');
  }

  #fileOf(part: string): string {
    return join(this.#checkout, '.test-results', this.#tier, `${part}.json`);
  }
}

/** Many parts share a commit, and each question about one starts git. */
function oncePerCommit<T>(ask: (commit: string) => T): (commit: string) => T {
  const answers = new Map<string, T>();
  return (commit) => {
    const answer = answers.get(commit) ?? ask(commit);
    answers.set(commit, answer);
    return answer;
  };
}

function resultText({ state, seconds, commit, node, seed, skippedTests = 0 }: Result): string {
  const duration = seconds === undefined ? '' : ` in ${seconds} s`;
  const skipped = skippedTests === 0 ? '' : `; skipped tests: ${skippedTests}`;
  const seeded = seed === undefined ? '' : ` and seed ${seed}`;
  return `${state}${duration}, on ${commit} with Node ${node}${seeded}${skipped}`;
}

function historyText(commit: string, checkout: string): string {
  if (isCommit(commit) && !isBetween(commit, 'HEAD', checkout)) return '; this history lacks that commit';
  const changes = changesSince(commit, checkout);
  return changes === '' ? '' : `; since then ${changes}`;
}
