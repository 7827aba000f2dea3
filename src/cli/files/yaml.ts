/**
 * Reads YAML documents. Numbers and truth values stay the text that was written: `1.10` is not 1.1, and `010`
 * not 10.
 */
import {
  isScalar,
  LineCounter,
  parseAllDocuments,
  visit,
  type Document,
  type Scalar,
  type YAMLParseError,
} from 'yaml';
import { BatonError } from '../../lib/errors.ts';
import { misplacedIn, type Misplaced } from './characters.ts';

export interface YamlDocument {
  /** Names the document in errors. */
  readonly where: string;
  readonly content: unknown;
}

/** Lines that are no YAML, but are left in files. */
const FOREIGN_LINES: readonly (readonly [line: RegExp, what: string, hint: string])[] = [
  [/^```/m, '``` is a Markdown code fence', 'remove the fence lines'],
  [/^<{7} /m, 'a merge conflict', 'keep one side, and remove the conflict markers'],
  [/^[ \t]*\/[/*]/m, 'a JavaScript comment', 'start it with #, or remove it'],
];

const HINTS: Readonly<Record<string, string>> = {
  TAB_AS_INDENT: 'indent with spaces',
  BLOCK_AS_IMPLICIT_KEY: 'check the indentation, and put a value with ": " in quotes',
  MULTILINE_IMPLICIT_KEY: 'check the indentation, and that each key ends with ": "',
  BAD_SCALAR_START: 'put the text in quotes',
  BAD_DQ_ESCAPE: "write \\\\ for \\, or put the text in single quotes: 'C:\\work'",
  MISSING_CHAR: 'close every quote and bracket; a typographic quote does not close a string',
};

/**
 * Empty documents are left out.
 * @param source names the text in errors
 * @throws BatonError `invalid-argument` that names the place
 */
export function yamlDocuments(text: string, source: string): readonly YamlDocument[] {
  const lines = new LineCounter();
  // The library's own check for duplicate keys takes quadratic time.
  const options = { lineCounter: lines, merge: true, uniqueKeys: false, logLevel: 'error' } as const;
  return parseAllDocuments(text, options).flatMap((parsed, i) => {
    const where = `${source}, document ${i + 1}`;
    const refusal = (offset: number, what: string, hint: string): BatonError =>
      invalid(`${source}, line ${lines.linePos(offset).line}: ${what}`, source, hint);
    keepText(parsed, (scalar, { character, what }) =>
      refusal(text.indexOf(character, scalar.range?.[0] ?? 0), what, 'replace it, or put the text in quotes'),
    );
    const [problem] = parsed.errors;
    // A foreign line may also turn the whole document into one text.
    if (problem !== undefined || (isScalar(parsed.contents) && parsed.contents.value !== null)) {
      const foreign = FOREIGN_LINES.find(([line]) => line.test(text));
      if (foreign !== undefined) throw refusal(text.search(foreign[0]), foreign[1], foreign[2]);
    }
    if (problem !== undefined) throw invalid(`${source}, ${explained(problem)}`, source, HINTS[problem.code]);
    const twice = repeatedKey(parsed);
    if (twice !== undefined)
      throw refusal(twice.range?.[0] ?? 0, `${String(twice.value)} is defined twice`, 'remove one of them');
    const tag = parsed.warnings.find(({ code }) => code === 'TAG_RESOLVE_FAILED');
    if (tag !== undefined)
      throw refusal(tag.pos[0], `${text.slice(...tag.pos)} is an unknown tag`, 'put the text in quotes');
    const content = plainValue(parsed, where, source);
    return content === null || content === undefined ? [] : [{ where, content }];
  });
}

/** Gives scalars their text as it was written, except `null`. */
function keepText(parsed: Document, refusal: (scalar: Scalar, misplaced: Misplaced) => BatonError): void {
  visit(parsed, {
    Scalar(key, scalar) {
      const { type, source = '', value } = scalar;
      if (type !== 'PLAIN') return;
      const misplaced = misplacedIn(source);
      if (misplaced !== undefined) throw refusal(scalar, misplaced);
      const isEmpty = value === null && source === '' && key !== null;
      if (isEmpty || typeof value === 'number' || typeof value === 'boolean') scalar.value = source;
    },
  });
}

/** Returns a key that its map already has. The value of each merge key (`<<`) is a symbol of its own. */
function repeatedKey(parsed: Document): Scalar | undefined {
  let repeated: Scalar | undefined;
  visit(parsed, {
    Map(_key, { items }) {
      const seen = new Set<unknown>();
      repeated = items
        .map(({ key }) => key)
        .filter(isScalar)
        .find(({ value }) => {
          if (seen.has(value)) return true;
          seen.add(value);
          return false;
        });
      return repeated === undefined ? undefined : visit.BREAK;
    },
  });
  return repeated;
}

function explained({ message, linePos }: YAMLParseError): string {
  const line = linePos === undefined ? '' : `line ${linePos[0].line}: `;
  const [first = ''] = message.split(/ at line \d+|\n/);
  return `${line}not valid YAML: ${first}`;
}

function plainValue(parsed: Document, where: string, source: string): unknown {
  try {
    return parsed.toJS({ maxAliasCount: 100 });
  } catch (cause) {
    const message = cause instanceof Error ? cause.message : String(cause);
    const [, alias] = /^Unresolved alias .*: (.*)$/.exec(message) ?? [];
    if (alias === undefined) throw invalid(`${where}: ${message}`, source);
    throw invalid(
      `${where}: unresolved alias ${alias}`,
      source,
      'define its anchor earlier in the same document, or put the text in quotes',
    );
  }
}

function invalid(message: string, source: string, hint?: string): BatonError {
  return new BatonError('invalid-argument', message, {
    fields: { path: source },
    ...(hint === undefined ? {} : { hint }),
  });
}
