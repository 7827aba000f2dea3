/**
 * Finds the pages and sections of the project's documentation that a text names, such as a message, a comment
 * or a unit file.
 */

/**
 * The start of a path: in the repository, relative to a source file, in an installed package, or in a URL of
 * the repository.
 */
const START = String.raw`(?<=^|[^\w./-]|\.\./|\}/|/baton/|/baton/(?:blob/|tree/|raw/)?[\w.-]+/)`;
const PAGE = String.raw`(?:docs/[\w/-]+|(?:examples|deploy|test)/[\w/-]+/README|ARCHITECTURE|CONTRIBUTING|CHANGELOG|SECURITY)\.md`;
const ADR = String.raw`docs/(?:\w+/)*adr/\d{4}`;
/**
 * A section is named by its anchor, or by its heading in quotes, as in `"Ports" in PAGE` and `PAGE, "Ports"`.
 */
const NAME = new RegExp(
  String.raw`(?:"([A-Z][^"\n]*)" (?:in|of) )?(?=[A-Zdet])${START}(?:(${PAGE})(?:#([\w-]+)|, "([A-Z][^"\n]*)")?|(${ADR}))`,
  'g',
);
const CONSTANT = /^(export )?const (\w+)(?:: string)? =\s+'([^'\n]*\b(?:docs\b|\.md)[^'\n]*)';/gm;
const JOINED = /join\((?:[\w.]+(?:\(\))?, )?('docs[\w/-]*'(?:, '[\w./-]+')+)\)/g;

/** A heading's anchor, as GitHub derives it. */
export const slugOf = (heading: string): string =>
  heading
    .replaceAll(/\]\([^)]*\)/g, '')
    .toLowerCase()
    .replaceAll(/[^\p{L}\p{N} _-]/gu, '')
    .replaceAll(' ', '-');

/**
 * The names in each text, as paths from the root with their anchors. A name may be composed with `join`, or
 * from a constant of the same text or an exported one of another.
 */
export function pageNames(texts: ReadonlyMap<string, string>): ReadonlyMap<string, readonly string[]> {
  const constants = new Map([...texts].map(([file, text]) => [file, [...text.matchAll(CONSTANT)]]));
  const exported = [...constants.values()].flat().filter(([, isExported]) => isExported !== undefined);
  return new Map(
    [...texts].map(([file, text]) => {
      const known = [...exported, ...(constants.get(file) ?? [])];
      const values = new Map(known.map(([, , name, value]) => [name, value]));
      const composed = text
        .replaceAll(
          /\$\{(\w+)\}|\b([A-Z_]+) \+ '/g,
          (all, inTemplate?: string, added?: string) => values.get(inTemplate ?? added) ?? all,
        )
        .replaceAll(JOINED, (_, parts: string) => parts.replaceAll("', '", '/'));
      return [file, namesIn(composed)];
    }),
  );
}

function namesIn(text: string): string[] {
  if (!/\.md|adr\//.test(text)) return [];
  return Array.from(text.matchAll(NAME), ([, before, page, anchor, after, adr = '']) => {
    const heading = after ?? before;
    const section = anchor ?? (heading === undefined ? undefined : slugOf(heading));
    return page === undefined ? adr : section === undefined ? page : `${page}#${section}`;
  });
}
