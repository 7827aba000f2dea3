/** The common shape of the parts of `bench -- burst`. */
import { table } from '../lib/table.ts';
import type { Bench } from '../lib/program.ts';
import type { Release } from '../lib/releases.ts';

export interface PartOptions {
  /** Starts at once. */
  readonly small: number;
  readonly large: number;
  readonly rounds: number;
  /** Of clones, in starts a second, ascending. */
  readonly rates: readonly number[];
  /** Where the applications of clones are installed. Undefined: in a temporary directory. */
  readonly apps: string | undefined;
  readonly tls: boolean;
  /** This build comes first. */
  readonly releases: readonly Release[];
  /** Of the lasting rate. */
  readonly minutes: number;
  /**
   * Of each measurement of a saturated worker, and the idle sandboxes beside it. Undefined: the part's
   * default.
   */
  readonly seconds: number;
  readonly idle: number | undefined;
  /** For the picture. */
  readonly footnote: string;
}

export interface Check {
  readonly name: string;
  readonly value: number;
  /** Set for a count of wrong results. */
  readonly atMost?: 0;
}

export interface PartResult {
  readonly rows: readonly object[];
  readonly checks: readonly Check[];
  readonly table: string;
  readonly svg: string;
}

export type Part = (bench: Bench, options: PartOptions) => Promise<PartResult>;

export function holds({ value, atMost }: Check): boolean {
  return atMost === undefined || value <= atMost;
}

export function checkTable(checks: readonly Check[]): string {
  return table(checks.map((check) => [check.name, `${check.value}`, holds(check) ? '' : 'FAILED']));
}

/** One picture of several with the same width, each under the previous one. */
export function stacked(pictures: readonly string[]): string {
  let [width, top] = [0, 0];
  const placed = pictures.map((picture) => {
    const [, across = '0', height = '0'] = /viewBox="0 0 (\d+) (\d+)"/.exec(picture) ?? [];
    const place = `<svg y="${top}" width="${across}" height="${height}" `;
    [width, top] = [Number(across), top + Number(height)];
    return picture.replace('<svg ', place);
  });
  return `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${width} ${top}">\n${placed.join('')}</svg>\n`;
}
