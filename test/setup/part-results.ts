/**
 * The last result of each part of a long test command, with the commit and the Node that it ran on. Each part has a file of its own, so
 * shards can run at the same time, and the folders of several machines can be copied into one.
 */
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describeCommit, isBetween, isSameCode } from '../../cluster/commit.ts';
import { packageRoot } from '../../cluster/package-root.ts';

export interface Outcome {
  /** `unfinished`: a run selected the part, and was interrupted. `skipped`: this machine could run none of its tests. */
  readonly state: 'passed' | 'FAILED' | 'skipped' | 'unfinished';
  readonly seconds?: number;
  readonly skippedTests?: number;
}

export interface Result extends Outcome {
  readonly commit: string;
  readonly node: string;
}

export class PartResults {
  readonly #checkout: string;
  readonly #folder: string;

  /** @param tier the command `test:TIER` */
  constructor(tier: string, checkout: string = packageRoot()) {
    this.#checkout = checkout;
    this.#folder = join(checkout, '.test-results', tier);
  }

  /** The code in the checkout now. */
  commit(): string {
    return describeCommit(this.#checkout);
  }

  read(part: string): Result | undefined {
    const file = this.#fileOf(part);
    return existsSync(file) ? (JSON.parse(readFileSync(file, 'utf8')) as Result) : undefined;
  }

  write(part: string, outcome: Outcome, commit: string): void {
    const result: Result = { ...outcome, commit, node: process.versions.node };
    const file = this.#fileOf(part);
    mkdirSync(dirname(file), { recursive: true });
    // A full disk must not leave half a result.
    writeFileSync(`${file}.new`, `${JSON.stringify(result)}\n`);
    renameSync(`${file}.new`, file);
  }

  /**
   * The parts that have not passed on the present code.
   * @param since a pass also counts on this commit, and on those between it and HEAD
   */
  missing(parts: readonly string[], since?: string): readonly string[] {
    const present = this.commit();
    const counts = (commit: string): boolean =>
      isSameCode(commit, present, this.#checkout) ||
      (since !== undefined && isBetween(since, commit, this.#checkout));
    return parts.filter((part) => {
      const result = this.read(part);
      return result?.state !== 'passed' || !counts(result.commit);
    });
  }

  /** Whether it names HEAD or an earlier commit of its history. */
  isInHistory(revision: string): boolean {
    return isBetween(revision, 'HEAD', this.#checkout);
  }

  /** One line for each part, with its last result. */
  table(parts: readonly string[]): string {
    const width = Math.max(0, ...parts.map((part) => part.length));
    return parts.map((part) => `${part.padEnd(width)}  ${resultText(this.read(part))}\n`).join('');
  }

  #fileOf(part: string): string {
    return join(this.#folder, `${part}.json`);
  }
}

function resultText(result: Result | undefined): string {
  if (result === undefined) return 'not run';
  const { state, seconds, commit, node, skippedTests = 0 } = result;
  const duration = seconds === undefined ? '' : ` in ${seconds} s`;
  const skipped = skippedTests === 0 ? '' : `; skipped tests: ${skippedTests}`;
  return `${state}${duration}, on ${commit} with Node ${node}${skipped}`;
}
