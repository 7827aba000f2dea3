/** Output formats: tables, JSON and YAML. */
import { stringify } from 'yaml';
import { withoutUnknown } from '../../api/client/client.ts';
import { printable } from './terminal.ts';

export { ageText } from '../../lib/wording.ts';

export type OutputFormat = 'table' | 'wide' | 'json' | 'yaml';

export const OUTPUT_FORMATS: readonly OutputFormat[] = ['table', 'wide', 'json', 'yaml'];

export interface Column<Row> {
  readonly title: string;
  readonly value: (row: Row) => string | number | boolean | undefined;
  /** Shown with `-o wide` only. */
  readonly wide?: boolean;
}

export function renderTable<Row>(
  rows: readonly Row[],
  columns: readonly Column<Row>[],
  wide: boolean,
): string {
  const shown = columns.filter((column) => wide || column.wide !== true);
  const cells = rows.map((row) => shown.map((column) => String(column.value(row) ?? '-')));
  const widths = shown.map((column, i) =>
    Math.max(column.title.length, ...cells.map((line) => line[i]?.length ?? 0)),
  );
  const line = (texts: readonly string[]): string =>
    texts
      .map((text, i) => (i === texts.length - 1 ? text : text.padEnd(widths[i] ?? 0)))
      .join('  ')
      .trimEnd();
  return [line(shown.map((column) => column.title)), ...cells.map(line)].join('\n') + '\n';
}

export function workerState(worker: { state: string; cordoned: boolean; draining: boolean }): string {
  const { state, cordoned, draining } = worker;
  if (draining) return `${state}, draining`;
  return cordoned ? `${state}, cordoned` : state;
}

/** The same column, with control characters escaped. */
export function escaping<Row>(column: Column<Row>): Column<Row> {
  return { ...column, value: (row) => printable(String(column.value(row) ?? '-')) };
}

/** Each text stays on its line, so that grep finds all of it. */
export function yamlText(value: unknown): string {
  return withoutControls(stringify(value, withoutUnknown, { lineWidth: 0 }));
}

/** @param indent undefined: one line, for streams of objects */
export function jsonText(value: unknown, indent?: number): string {
  return withoutControls(`${JSON.stringify(value, withoutUnknown, indent)}\n`);
}

/**
 * Both formats put the controls from U+007F to U+009F in double quotes, but do not escape them. Some
 * terminals obey them.
 */
function withoutControls(text: string): string {
  return text.replaceAll(/[\x7f-\x9f]/g, (control) => `\\u00${control.charCodeAt(0).toString(16)}`);
}
