/**
 * The last result of each part of a long test command, with the commit and the Node that it ran on. Each part
 * has a file of its own, so shards can run at the same time, and the folders of several machines can be
 * copied into one. Git ignores them.
 */
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describeCommit, isSameCode } from '../../cluster/commit.ts';
import { packageRoot } from '../../src/hosting/package-root.ts';

export interface Outcome {
  /**
   * `unfinished`: a run selected the part, and was interrupted. `skipped`: this machine could run none of its
   * tests.
   */
  readonly state: 'passed' | 'FAILED' | 'skipped' | 'unfinished';
  readonly seconds?: number;
  readonly skippedTests?: number;
  readonly seed?: number | undefined;
}

export interface Result extends Outcome {
  /** The code that was tested (cluster/commit.ts). */
  readonly commit: string;
  readonly node: string;
}

export class PartResults {
  readonly #checkout: string;
  readonly #folder: string;

  /**
   * @param tier names the folder of the results
   * @param checkout has the code that is tested
   * @param home the checkout that keeps the results
   */
  constructor(tier: string, checkout: string = packageRoot(), home: string = checkout) {
    this.#checkout = checkout;
    this.#folder = join(home, '.test-results', tier);
  }

  /** The code in the checkout now. */
  commit(): string {
    return describeCommit(this.#checkout);
  }

  read(part: string): Result | undefined {
    const file = this.#fileOf(part);
    return existsSync(file) ? (JSON.parse(readFileSync(file, 'utf8')) as Result) : undefined;
  }

  /**
   * The seed of a run that has not passed. The next run repeats it, so that another seed does not hide the
   * failure.
   */
  openSeed(part: string): number | undefined {
    const result = this.read(part);
    return result?.state === 'passed' ? undefined : result?.seed;
  }

  write(part: string, outcome: Outcome, commit: string): void {
    const result: Result = { ...outcome, commit, node: process.versions.node };
    const file = this.#fileOf(part);
    mkdirSync(dirname(file), { recursive: true });
    // A full disk must not leave half a result.
    writeFileSync(`${file}.new`, `${JSON.stringify(result)}\n`);
    renameSync(`${file}.new`, file);
  }

  /** The parts that have not passed on the present code, with this Node. */
  missing(parts: readonly string[]): readonly string[] {
    const present = this.commit();
    return parts.filter((part) => {
      const result = this.read(part);
      if (result?.state !== 'passed' || result.node !== process.versions.node) return true;
      return !isSameCode(result.commit, present, this.#checkout);
    });
  }

  /** One line for each part, with its last result. */
  table(parts: readonly string[]): string {
    const width = Math.max(0, ...parts.map((part) => part.length));
    const textOf = (result: Result | undefined): string =>
      result === undefined ? 'not run' : resultText(result);
    return parts.map((part) => `${part.padEnd(width)}  ${textOf(this.read(part))}\n`).join('');
  }

  #fileOf(part: string): string {
    return join(this.#folder, `${part}.json`);
  }
}

function resultText({ state, seconds, commit, node, seed, skippedTests = 0 }: Result): string {
  const duration = seconds === undefined ? '' : ` in ${seconds} s`;
  const skipped = skippedTests === 0 ? '' : `; skipped tests: ${skippedTests}`;
  const seeded = seed === undefined ? '' : ` and seed ${seed}`;
  return `${state}${duration}, on ${commit} with Node ${node}${seeded}${skipped}`;
}
