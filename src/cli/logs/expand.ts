/**
 * Expands a regular expression into outlines: `a(b|c)\s+d` gives `ab…d` and `ac…d`, where `…` is a gap. Each
 * line that the expression matches contains all the plain texts of at least one outline.
 */
import { limits } from '../../lib/limits.ts';

/** Any text, also an empty one. */
const GAP = '\0';
const MAX_OUTLINES = 256;
/** A longer text selects no fewer lines. */
const MAX_TEXT_CHARS = 200;
const MAX_REPEATS = 32;
/** One is left for the pattern itself, which also matches as plain text. */
const MAX_TEXTS = limits.logSearchTexts - 1;

const TOKEN = new RegExp(
  [
    String.raw`\((?:\?(?:<?[=!]|<[^>]*>|[a-z-]*:))?`,
    String.raw`\[(?:\\.|[^\]\\])*\]`,
    String.raw`(?:[*+?]|\{\d+(?:,\d*)?\})\??`,
    String.raw`\\(?:x[\da-fA-F]{2}|u[\da-fA-F]{4}|c[a-zA-Z]?|\d+|k(?:<[^>|()[\\]*>)?|.)`,
    '.',
  ].join('|'),
  'gs',
);
const QUANTIFIER = /^(?:([*+?])|\{(\d+)(,\d*)?\})/;
/** It has only printable ASCII characters, and no negation. */
const LISTED_CLASS = /^(?:\\d|\[(?!\^)(?:\\[d!-/:-@[-`{-~]|[ -[^-~])*\])$/;
const PRINTABLE = Array.from({ length: 95 }, (_, i) => String.fromCodePoint(32 + i));

/**
 * @param pattern valid without flags
 * @param listsClasses whether `[ab]` gives two outlines, instead of a gap
 */
export function outlinesOf(pattern: string, listsClasses: boolean): readonly string[] {
  const tokens = (pattern.match(TOKEN) ?? []).reverse();
  const alternatives = (): readonly string[] => {
    const found = [...sequence()];
    while (tokens.pop() === '|') found.push(...sequence());
    return found.length > MAX_OUTLINES ? reduced(found) : found;
  };
  const sequence = (): readonly string[] => {
    let found: readonly string[] = [''];
    while (!['|', ')', undefined].includes(tokens.at(-1))) {
      const token = tokens.pop() ?? '';
      const atom = token.startsWith('(') ? grouped(token, alternatives()) : atomOf(token, listsClasses);
      found = joined(found, QUANTIFIER.test(tokens.at(-1) ?? '') ? repeated(atom, tokens.pop() ?? '') : atom);
    }
    return found;
  };
  return alternatives();
}

/** Half of a surrogate pair cannot be sent, so it counts as a gap. */
export function textsOf(outline: string): readonly string[] {
  // oxlint-disable-next-line no-control-regex
  return outline.split(/[\0\p{Surrogate}]/u);
}

/**
 * Few texts, of which each outline has one. They include the empty text if there are no others.
 * @param except a text that is not chosen
 */
export function fewTextsOf(outlines: readonly string[], except = ''): readonly string[] {
  const longest = outlines.map((outline) =>
    Array.from(longestOf(textsOf(outline).filter((text) => text !== except))).slice(0, MAX_TEXT_CHARS),
  );
  const maxLength = Math.max(...longest.map(({ length }) => length));
  for (let length = maxLength; length > 0; length--)
    for (const part of [[0, length], [-length]]) {
      const texts = new Set(longest.map((characters) => characters.slice(...part).join('')));
      if (texts.size <= MAX_TEXTS) return [...texts];
    }
  return [''];
}

export const longestOf = (texts: readonly string[]): string =>
  texts.reduce((longest, text) => (text.length > longest.length ? text : longest), '');

function atomOf(token: string, listsClasses: boolean): readonly string[] {
  if (/^(?:[\^$]|\\[bB])$/.test(token)) return [''];
  if (listsClasses && LISTED_CLASS.test(token)) {
    const expression = new RegExp(token);
    const members = PRINTABLE.filter((character) => expression.test(character));
    if (members.length > 0 && members.length <= MAX_TEXTS) return members;
  }
  if (/^\\[xu]./.test(token)) return [String.fromCodePoint(Number.parseInt(token.slice(2), 16))];
  if (/^\\[^a-zA-Z\d]$/.test(token)) return [token.slice(1)];
  return [token.length === 1 && token !== '.' ? token : GAP];
}

/** @param opening such as `(`, `(?:` or `(?<=` */
function grouped(opening: string, inner: readonly string[]): readonly string[] {
  if (opening.endsWith('!')) return [''];
  // The text of a lookaround is in the line, but not between its neighbours.
  if (opening.endsWith('=')) return inner.map((outline) => GAP + outline + GAP);
  // A modifier may ignore case.
  return /[a-z-]:$/.test(opening) ? [GAP] : inner;
}

function repeated(atom: readonly string[], quantifier: string): readonly string[] {
  const [, sign, least, most] = QUANTIFIER.exec(quantifier) ?? [];
  if (sign === '?') return ['', ...atom];
  const count = sign === undefined ? Number(least) : Number(sign === '+');
  let run: readonly string[] = [''];
  for (let i = 0; i < Math.min(count, MAX_REPEATS); i++) run = joined(run, atom);
  if (sign === undefined && most === undefined && count <= MAX_REPEATS) return run;
  // The first and the last repetitions may be the same ones.
  return joined(joined(run, [GAP]), run);
}

function joined(before: readonly string[], after: readonly string[]): readonly string[] {
  if (before.length * after.length <= MAX_OUTLINES)
    return [...new Set(before.flatMap((start) => after.map((end) => start + end)))];
  return before.length >= after.length ? joined(reduced(before), after) : joined(before, reduced(after));
}

/** Fewer outlines that say less. */
function reduced(outlines: readonly string[]): readonly string[] {
  return fewTextsOf(outlines).map((text) => GAP + text + GAP);
}
