/**
 * Rows of CSV files as they come from spreadsheets and data tools: UTF-8 or UTF-16, any line ends, quotes or
 * none, columns in any order and more of them than are asked for. Errors name file, line and column.
 */
import { createReadStream } from 'node:fs';
import { TextDecoder } from 'node:util';
import { getBOMEncoding } from '@exodus/bytes/encoding-lite.js';
import { BatonError } from '../../src/lib/errors.ts';

const CHUNK_BYTES = 1_048_576;
/** A day of minutes takes some ten thousand. */
const LINE_CHARS = 1_048_576;
/** A carriage return at the very end may be half a line end. */
const LINE_END = /\r\n|\n|\r(?!$)/;
const SEPARATORS = [',', ';', '\t'];
const COLUMNS_TOLD = 8;

export class CsvFile {
  /** In lower case, from left to right. */
  readonly columns: readonly string[];
  readonly #path: string;
  readonly #separator: string;
  readonly #lines: AsyncIterator<Line>;

  private constructor(path: string, separator: string, header: Line, lines: AsyncIterator<Line>) {
    this.#path = path;
    this.#separator = separator;
    this.#lines = lines;
    this.columns = fieldsOf(path, header, separator).map((name) => name.trim().toLowerCase());
  }

  /** @throws BatonError `invalid-argument` when it cannot be read, or lacks a column */
  static async open(path: string, needed: readonly string[]): Promise<CsvFile> {
    const lines = linesOf(path);
    const first = await lines.next();
    if (first.done === true) throw refusal(path, 1, '', 'the file is empty');
    const separator = SEPARATORS.find((candidate) => first.value.text.includes(candidate)) ?? ',';
    const file = new CsvFile(path, separator, first.value, lines);
    for (const column of needed) {
      const count = file.columns.filter((name) => name === column.toLowerCase()).length;
      if (count === 1) continue;
      const there = file.columns
        .slice(0, COLUMNS_TOLD)
        .map((name) => name.slice(0, 40).replaceAll(/[^ -~]/g, '?'));
      throw refusal(path, first.value.number, column, count === 0 ? 'it is missing' : 'it appears twice', {
        hint: `the columns are ${there.join(', ')}${file.columns.length > COLUMNS_TOLD ? ', …' : ''}`,
      });
    }
    return file;
  }

  async *rows(): AsyncGenerator<CsvRow, void> {
    const places = new Map(this.columns.map((name, i) => [name, i]));
    for (let next = await this.#lines.next(); next.done !== true; next = await this.#lines.next()) {
      const fields = fieldsOf(this.#path, next.value, this.#separator);
      const row = new CsvRow(this.#path, next.value.number, places, fields);
      if (fields.length !== this.columns.length)
        throw row.refusal(
          this.columns[fields.length] ?? `${this.columns.length + 1}`,
          `the line has ${fields.length} fields, the first line ${this.columns.length}`,
        );
      yield row;
    }
  }
}

export class CsvRow {
  readonly #path: string;
  readonly #line: number;
  readonly #places: ReadonlyMap<string, number>;
  readonly #fields: readonly string[];

  constructor(path: string, line: number, places: ReadonlyMap<string, number>, fields: readonly string[]) {
    this.#path = path;
    this.#line = line;
    this.#places = places;
    this.#fields = fields;
  }

  /** @throws BatonError `invalid-argument` when it is empty or damaged */
  text(column: string): string {
    const text = this.#fields[this.#places.get(column.toLowerCase()) ?? -1]?.trim() ?? '';
    if (text === '') throw this.refusal(column, 'it is empty');
    if (text.includes('\uFFFD')) throw this.refusal(column, 'it is neither UTF-8 nor UTF-16');
    return text;
  }

  /** From 0 on. @throws BatonError `invalid-argument` */
  number(column: string): number {
    const text = this.text(column);
    const value = Number(text);
    if (Number.isFinite(value) && value >= 0) return value;
    throw this.refusal(column, `${JSON.stringify(text.slice(0, 40))} is not a non-negative number`);
  }

  refusal(column: string, what: string): BatonError {
    return refusal(this.#path, this.#line, column, what);
  }
}

interface Line {
  /** As an editor counts them. */
  readonly number: number;
  readonly text: string;
}

/** Without empty lines. */
async function* linesOf(path: string): AsyncGenerator<Line, void> {
  let number = 0;
  for await (const text of textsOf(path)) {
    number++;
    if (text.trim() !== '') yield { number, text };
  }
}

async function* textsOf(path: string): AsyncGenerator<string, void> {
  let decoder: TextDecoder | undefined;
  let rest = '';
  let ended = 0;
  try {
    for await (const chunk of createReadStream(path, { highWaterMark: CHUNK_BYTES })) {
      const bytes = chunk as Buffer;
      decoder ??= new TextDecoder(getBOMEncoding(bytes) ?? 'utf-8');
      const lines = (rest + decoder.decode(bytes, { stream: true })).split(LINE_END);
      rest = lines.pop() ?? '';
      ended += lines.length;
      if (rest.length > LINE_CHARS) throw refusal(path, ended + 1, '', 'the line is too long for a CSV file');
      yield* lines;
    }
  } catch (cause) {
    if (cause instanceof BatonError) throw cause;
    throw new BatonError('invalid-argument', `${path}: cannot be read`, { cause });
  }
  yield* rest.split(LINE_END);
}

/** Quotes are doubled within quotes. */
function fieldsOf(path: string, { number, text }: Line, separator: string): string[] {
  if (!text.includes('"')) return text.split(separator);
  const fields: string[] = [];
  const quoted = / *"((?:[^"]|"")*)" */y;
  for (let at = 0; at <= text.length;) {
    quoted.lastIndex = at;
    const inner = quoted.exec(text)?.[1];
    const next = text.indexOf(separator, inner === undefined ? at : quoted.lastIndex);
    const end = next < 0 ? text.length : next;
    const plain = text.slice(at, end);
    if (inner === undefined ? plain.includes('"') : end !== quoted.lastIndex)
      throw refusal(path, number, `${fields.length + 1}`, 'its quotes do not match');
    fields.push(inner?.replaceAll('""', '"') ?? plain);
    at = end + 1;
  }
  return fields;
}

function refusal(
  path: string,
  line: number,
  column: string,
  what: string,
  options: { readonly hint?: string } = {},
): BatonError {
  const where = column === '' ? '' : `, column ${column}`;
  return new BatonError('invalid-argument', `${path}, line ${line}${where}: ${what}`, options);
}
