/** The common shape of the parts of `bench:burst`. */
import { table } from '../lib/table.ts';
import type { Bench } from '../lib/program.ts';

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
  /** Of the lasting rate. */
  readonly minutes: number;
  /** For the picture. */
  readonly footnote: string;
}

export type Check = { readonly name: string; readonly value: number } & (
  { readonly atMost: number } | { readonly atLeast: number }
);

export interface PartResult {
  readonly rows: readonly object[];
  readonly checks: readonly Check[];
  readonly table: string;
  readonly svg: string;
}

export type Part = (bench: Bench, options: PartOptions) => Promise<PartResult>;

export function holds(check: Check): boolean {
  return 'atMost' in check ? check.value <= check.atMost : check.value >= check.atLeast;
}

export function checkTable(checks: readonly Check[]): string {
  const targetOf = (check: Check): string => ('atMost' in check ? `≤ ${check.atMost}` : `≥ ${check.atLeast}`);
  return table([
    ['check', 'result', 'target'],
    ...checks.map((check) => [check.name, `${check.value}`, targetOf(check)]),
  ]);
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
