/**
 * Parses files of environment variables such as `.env`. Not with Node's util.parseEnv: it cuts values at `\"`
 * and at a `#` inside of a word, and skips lines that it does not understand.
 */
import { BatonError } from '../../lib/errors.ts';
import { misplacedIn, TYPOGRAPHIC_QUOTE } from './characters.ts';

/** Spaces may be non-breaking ones. */
const NAME = /^[^\S\n]*(?:export[^\S\n]+)?([A-Za-z_][A-Za-z0-9_]*)[^\S\n]*=/;
/** May have several lines. A comment may follow. As in a shell, `'\''` is a quote within single quotes. */
const QUOTED =
  /^[^\S\n]*(?:"((?:\\[^]|[^"\\])*)"|'([^']*(?:'\\''[^']*)*)'|`([^`]*)`)[^\S\n]*(?:#[^\n]*)?(?=\n|$)/;
export const INNER_QUOTE: string = String.raw`'\''`;
const QUOTE = /^["'`]/;
const ESCAPES: Readonly<Record<string, string>> = { '\\n': '\n', '\\"': '"', '\\\\': '\\' };

export interface Assignment {
  readonly name: string;
  readonly value: string;
  /** It is in single quotes, in which no tool expands `$`. */
  readonly isLiteral: boolean;
  /** Names its file in errors. */
  readonly source: string;
}

/** As {@link parseAssignments}. The last assignment of a name counts. */
export function parseVariables(text: string, source: string): Readonly<Record<string, string>> {
  return Object.fromEntries(parseAssignments(text, source).map(({ name, value }) => [name, value]));
}

/**
 * @param source names the text in errors
 * @throws BatonError `invalid-argument` that names the line
 */
export function parseAssignments(text: string, source: string): readonly Assignment[] {
  const assignments: Assignment[] = [];
  for (let at = 0; at < text.length;) {
    const [line = ''] = text.slice(at).split('\n', 1);
    const [beginning, name] = NAME.exec(line) ?? [];
    let length = line.length;
    if (beginning !== undefined && name !== undefined) {
      const written = text.slice(at + beginning.length);
      const quoted = QUOTED.exec(written);
      const value = quoted === null ? plain(line.slice(beginning.length)) : unquoted(quoted);
      const problem = quoted === null ? problemOf(value) : undefined;
      if (problem !== undefined)
        throw invalid(text, at, source, `the value of ${name} has ${problem}`, `write ${name}="VALUE"`);
      assignments.push({ name, value, isLiteral: quoted?.[2] !== undefined, source });
      if (quoted !== null) length = beginning.length + quoted[0].length;
    } else if (!/^\s*(#|$)/.test(line)) {
      // The line is not shown: it may hold a secret.
      const what = misplacedIn(line.split('=', 1)[0] ?? '')?.what ?? 'not a variable assignment';
      throw invalid(
        text,
        at,
        source,
        what,
        'write NAME=VALUE with a name of letters, digits and "_", or start a comment with #',
      );
    }
    at += length + 1;
  }
  return assignments;
}

/** As in a shell, a comment begins after a space. */
function plain(written: string): string {
  return written.replace(/[ \t]#.*$/, '').trim();
}

/** @param value without valid quotes */
function problemOf(value: string): string | undefined {
  if (QUOTE.test(value) || TYPOGRAPHIC_QUOTE.test(value)) return 'invalid quoting';
  return misplacedIn(value)?.what;
}

function unquoted([, double, single, back]: RegExpExecArray): string {
  if (double === undefined) return single?.replaceAll(INNER_QUOTE, "'") ?? back ?? '';
  return double.replaceAll(/\\[^]/g, (pair) => ESCAPES[pair] ?? pair);
}

function invalid(text: string, at: number, source: string, what: string, hint: string): BatonError {
  const line = text.slice(0, at).split('\n').length;
  return new BatonError('invalid-argument', `${source}, line ${line}: ${what}`, {
    fields: { path: source },
    hint,
  });
}
