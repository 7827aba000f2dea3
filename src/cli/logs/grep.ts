/**
 * `--grep`. Workers search only for plain text, because a regular expression can take very long; the command
 * line applies the rest.
 */
import { fewTextsOf, longestOf, outlinesOf, textsOf } from './expand.ts';

export interface Grep {
  /** Every matching line contains this, and one of `containsAny` unless that is empty. */
  readonly contains: string;
  readonly containsAny: string[];
  readonly matches: (line: string) => boolean;
}

const SPECIAL = /[\\^$.*+?()[\]{}|]/;
/** One more character makes a text about this many times as rare. */
const RARITY_PER_CHAR = 8;
/** Longer patterns would take seconds to expand. */
const MAX_EXPANDED_CHARS = 16_384;

export function grepOf(pattern: string): Grep {
  const expression = SPECIAL.test(pattern) ? compiled(pattern) : undefined;
  if (expression === undefined)
    return { contains: pattern, containsAny: [], matches: (line) => line.includes(pattern) };
  const matches = (line: string): boolean => line.includes(pattern) || expression.test(line);
  return { ...requiredTexts(pattern), matches };
}

function compiled(pattern: string): RegExp | undefined {
  try {
    return new RegExp(pattern);
  } catch {
    return undefined;
  }
}

function requiredTexts(pattern: string): Omit<Grep, 'matches'> {
  if (pattern.length > MAX_EXPANDED_CHARS) return { contains: '', containsAny: [] };
  const outlines = outlinesOf(pattern, false);
  const common = textsOf(outlines[0] ?? '').filter(
    (text) => pattern.includes(text) && outlines.every((one) => textsOf(one).includes(text)),
  );
  // The longest text may be in all lines, such as the key of a JSON field, so the others are required too.
  const contains = longestOf(common);
  const plain = fewTextsOf(outlines, contains);
  const listed = fewTextsOf(outlinesOf(pattern, true), contains);
  // The pattern also matches as plain text.
  const chosen = [...new Set([...(shareOf(listed) < shareOf(plain) ? listed : plain), pattern])];
  const texts = chosen.filter((text) => !chosen.some((other) => other !== text && text.includes(other)));
  return { contains, containsAny: texts.includes('') ? [] : texts };
}

/** Estimates the share of lines that contain one of the texts. */
function shareOf(texts: readonly string[]): number {
  return texts.reduce((sum, { length }) => sum + RARITY_PER_CHAR ** -length, 0);
}
