/**
 * Recognizes files whose name changes with their content. A wrong yes keeps an old file in browsers for a
 * year, so doubt means no.
 */

/** Of SvelteKit, Next.js, Astro and Nuxt. */
const HASHED_DIRECTORY = /\/(?:_app\/immutable|_next\/static|_astro|_nuxt(?!\/builds\/))\//;
/** Of webpack, Parcel and Django. A number alone may be a date or an id. */
const HEXADECIMAL = /[.-](?=\d*[a-f])(?=[a-f]*\d)[\da-f]{8,64}(?:\.chunk|\.min)?\.\w+(?:\.map)?$/;
const UUID = /[\da-f]{8}(?:-[\da-f]{4}){3}-/;
/** Of esbuild and Angular. */
const BASE32 = /-(?=[A-Z]*\d)[A-Z2-7]{8}\.(?:js|css)(?:\.map)?$/;
/** Of Vite and Rollup. */
const BASE64 = /\/assets\/.*[.-]([\w-]{8})\.\w+(?:\.map)?$/;
const VITE_ENTRY = /\/(?:index|main|entry\.client)[.-][\w-]{8}\.\w+$/;
/** As in `Inter-SemiBold.woff2` or `logo-Dark_2x.png`. */
const WORDS = /^(?:[A-Z]?[a-z]{2,}|\d|[x_-])+$|^[^a-z]+$|^[^A-Z]+$/;
/** Bounds the time of these patterns for the path of a request. */
const MAX_PATH_CHARS = 512;

/**
 * Whether it is a script or style sheet whose name only a bundler would write. Vite's form of a hash also
 * fits `jquery.scrollTo.js`.
 */
export function isHashedEntry(path: string): boolean {
  if (!/\.(?:m?js|css)$/.test(path) || !hasHashedName(path)) return false;
  return (
    VITE_ENTRY.test(path) || [HASHED_DIRECTORY, HEXADECIMAL, BASE32].some((pattern) => pattern.test(path))
  );
}

/** @param path in the site, from `/` */
export function hasHashedName(path: string): boolean {
  if (path.length > MAX_PATH_CHARS || /\.html?$/.test(path) || UUID.test(path)) return false;
  if ([HASHED_DIRECTORY, HEXADECIMAL, BASE32].some((pattern) => pattern.test(path))) return true;
  const hash = BASE64.exec(path)?.[1];
  return hash !== undefined && !WORDS.test(hash);
}
