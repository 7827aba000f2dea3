/**
 * Characters that word processors, web pages and other systems put in the place of ordinary ones. Formats
 * take them for text.
 */

export interface Misplaced {
  readonly character: string;
  /** Describes the character in errors. */
  readonly what: string;
}

/** At the ends of a text, after the colon of a key, and after the dash of a list. */
const SPACE = /(?<=^-?|:)[^\P{Zs} ]|[^\P{Zs} ]$/u;
const NON_BREAKING = /[\u00a0\u2007\u202f]/;
/** Formatting characters at the same places, control characters and foreign line ends anywhere. */
const INVISIBLE = /(?<=^-?|:)\p{Cf}|\p{Cf}$|[\p{Zl}\p{Zp}]|[^\P{Cc}\t\n]/u;
export const TYPOGRAPHIC_QUOTE: RegExp =
  /^[\u00ab\u00bb\u2018\u2019\u201a\u201c\u201d\u201e\u2032\u2033\u2039\u203a\uff02\uff07]/;

/** @param text without quotes around it */
export function misplacedIn(text: string): Misplaced | undefined {
  const [space] = SPACE.exec(text) ?? [];
  if (space !== undefined) {
    const kind = NON_BREAKING.test(space) ? 'non-breaking' : 'wide';
    return { character: space, what: `a ${kind} space (${codeOf(space)}) instead of a regular space` };
  }
  const [invisible] = INVISIBLE.exec(text) ?? [];
  if (invisible !== undefined)
    return { character: invisible, what: `an invisible character (${codeOf(invisible)})` };
  const [quote] = TYPOGRAPHIC_QUOTE.exec(text) ?? [];
  return quote === undefined
    ? undefined
    : { character: quote, what: `typographic quotes (${quote}) instead of "` };
}

function codeOf(character: string): string {
  return `U+${(character.codePointAt(0) ?? 0).toString(16).toUpperCase().padStart(4, '0')}`;
}
