/** Finds the files of a site that its pages, scripts and style sheets name. */
import { posix } from 'node:path';
import { readSourceText } from '../../config/text.ts';
import { factOf } from '../files/file-facts.ts';
import { targetOf } from './page.ts';

const NAMING = /\.(?:html?|css|[cm]?[jt]sx?|json|webmanifest|toml)$/i;
const MANIFEST = /(?:^|\/)(?:package(?:-lock)?|vercel|tsconfig)\.json$/;
/** A path in quotes or in `url()`. The first group is set if a browser runs it, and does not only request it. */
const REFERENCE =
  /(\b(?:src ?=|import ?\(?|from|require\(|Worker\(|URL\(|importScripts\(|register\() ?)?["'`(]([^"'`()<>\n?#]{1,256})(?=["'`)?#])/g;
/** Minifiers of HTML drop the quotes. */
const UNQUOTED = /\b(?:(src=)|href=)([^\s"'<>?#]{1,256})/g;

export interface Reference {
  /** A path in the site. No file need have it. */
  readonly name: string;
  readonly isLoaded: boolean;
}

/** A script's paths may be relative to the script or to the site. */
export function referencesIn(name: string, source: string): readonly Reference[] {
  if (!NAMING.test(name) || MANIFEST.test(name)) return [];
  return factOf(`links of ${name}`, source, () => scan(name, source));
}

function scan(name: string, source: string): readonly Reference[] {
  const text = readSourceText(source);
  return [...text.matchAll(REFERENCE), ...text.matchAll(UNQUOTED)].flatMap(([, loader, path = '']) => {
    if (!/^[^:]*[./][^:]*$/.test(path)) return [];
    const links = path.startsWith('/') ? [path] : [posix.join('/', posix.dirname(name), path), `/${path}`];
    return links
      .flatMap((link) => targetOf(link)?.path.normalize() ?? [])
      .map((target) => ({ name: target.replace(/\/$/, '/index.html'), isLoaded: loader !== undefined }));
  });
}
