/**
 * The layout of summaries at a terminal. All text passes through {@link printable}, so callers need not
 * escape it.
 */
import { STYLES } from '../terminal/live-screen.ts';
import { escaping, renderTable, type Column } from '../terminal/output.ts';
import { printable, type Screen } from '../terminal/terminal.ts';

export type Tone = 'good' | 'warning' | 'bad';

/** A label and its lines. A field without lines is omitted. */
export type Field = readonly [label: string, lines: readonly (string | undefined)[]];

/** Longer tables are cut, so that the first line stays on the screen. */
const MAX_ROWS = 10;
const MIN_COLUMNS = 60;

export class Layout {
  readonly #hasColor: boolean;
  readonly #columns: number;
  readonly #maxRows: number;
  readonly #withTarget: (text: string) => string;

  /**
   * @param isWide show all rows, and cut no line
   * @param withTarget adds the flag that selects the cluster to the commands in a hint
   */
  constructor({ columns, hasColor }: Screen, isWide: boolean, withTarget: (text: string) => string) {
    this.#withTarget = withTarget;
    this.#hasColor = hasColor;
    this.#columns = isWide ? Infinity : Math.max(columns, MIN_COLUMNS);
    this.#maxRows = isWide ? Infinity : MAX_ROWS;
  }

  /** `hello is ready: 1 of 1 sandboxes` */
  headline(subject: string, tone: Tone, state: string, detail: string): string {
    const rest = detail === '' ? '' : `: ${printable(detail)}`;
    return `${this.#styled('bold', subject)} is ${this.#styled(tone, state)}${rest}\n`;
  }

  /** An item of a list, with a hint below it. */
  item(tone: Tone, text: string, hint: string): string {
    const hints = this.#wrapped(hint, 4).map((line) => `    ${this.#styled('dim', line)}\n`);
    return `  ${this.#styled(tone, '!')} ${this.#wrapped(text, 4).join('\n    ')}\n${hints.join('')}`;
  }

  fields(fields: readonly Field[]): string {
    const present = fields
      .map(([label, lines]) => ({ label, lines: lines.filter((line) => line !== undefined && line !== '') }))
      .filter(({ lines }) => lines.length > 0);
    const indent = Math.max(0, ...present.map(({ label }) => label.length)) + 2;
    return present
      .map(({ label, lines }) => {
        const text = lines
          .flatMap((line = '') => this.#wrapped(line, indent))
          .join(`\n${' '.repeat(indent)}`);
        return `${this.#styled('bold', label)}${' '.repeat(indent - label.length)}${text}\n`;
      })
      .join('');
  }

  /** Empty if there are no rows. */
  table<Row>(rows: readonly Row[], columns: readonly Column<Row>[]): string {
    if (rows.length === 0) return '';
    const [head = '', ...lines] = renderTable(rows.slice(0, this.#maxRows), columns.map(escaping), false)
      .trimEnd()
      .split('\n')
      .map((line) => (line.length > this.#columns ? `${line.slice(0, this.#columns - 1)}…` : line));
    const more = rows.length - lines.length;
    if (more > 0) lines.push(this.#styled('dim', `… and ${more} more; -o wide shows all`));
    return `${[this.#styled('bold', head), ...lines].join('\n')}\n`;
  }

  #styled(style: keyof typeof STYLES, text: string): string {
    return this.#hasColor ? `\u001b[${STYLES[style]}m${printable(text)}\u001b[0m` : printable(text);
  }

  /** Breaks at spaces only, so that URLs and paths can be copied. */
  #wrapped(text: string, indent: number): readonly string[] {
    const lines: string[] = [];
    for (const word of printable(this.#withTarget(text)).split(' ')) {
      const last = lines.at(-1);
      if (last === undefined || indent + last.length + 1 + word.length > this.#columns) lines.push(word);
      else lines[lines.length - 1] = `${last} ${word}`;
    }
    return lines;
  }
}

/** Joins the non-empty blocks with blank lines. */
export function blocks(...texts: readonly string[]): string {
  return texts.filter((text) => text !== '').join('\n');
}
