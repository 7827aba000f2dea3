/** The facts of an HTML page that packaging needs. */
import { Parser } from 'htmlparser2';
import { readSourceText } from '../../config/text.ts';

export interface Page {
  /** The `src` of each script as written; empty for an inline script. */
  readonly scripts: readonly string[];
  /** Each `src` and `href` as written. */
  readonly links: readonly string[];
}

/** Stands for the site's own origin. */
export const OWN_ORIGIN = 'https://site.invalid';

export function readPage(file: string): Page {
  const scripts: string[] = [];
  const links: string[] = [];
  const onopentag = (name: string, { src, href }: Readonly<Record<string, string | undefined>>): void => {
    if (name === 'script') scripts.push(src ?? '');
    links.push(...[src, href].filter((link) => link !== undefined));
  };
  new Parser({ onopentag }).end(readSourceText(file));
  return { scripts, links };
}

/** Resolves a link of the page at the site's root. `path` has no leading slash. @returns undefined if it is no URL */
export function targetOf(link: string): { readonly origin: string; readonly path: string } | undefined {
  try {
    const { origin, pathname } = new URL(link, OWN_ORIGIN);
    return { origin, path: decodeURIComponent(pathname.slice(1)) };
  } catch {
    return undefined;
  }
}
