/** What an import of a file that is no code gives, as on other platforms that bundle: https://developers.cloudflare.com/workers/vite-plugin/reference/non-javascript-modules */
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { basename, extname, resolve } from 'node:path';
import type { Loader, OnLoadResult, Plugin } from 'esbuild';
import { packageOf } from '../node/installed-packages.ts';

const TEXT = [
  ...['.txt', '.html', '.htm', '.sql', '.css', '.md', '.csv', '.xml', '.svg', '.yaml', '.yml', '.toml'],
  ...['.graphql', '.gql', '.hbs', '.ejs', '.mustache', '.proto', '.pem'],
];
const BYTES = [
  ...['.bin', '.png', '.jpg', '.jpeg', '.gif', '.webp', '.avif', '.ico', '.pdf', '.zip', '.gz'],
  ...['.ttf', '.otf', '.woff', '.woff2', '.mp3', '.mp4', '.wav'],
];

export const LOADERS: Readonly<Record<string, Loader>> = Object.fromEntries([
  ...TEXT.map((extension) => [extension, 'text']),
  ...BYTES.map((extension) => [extension, 'binary']),
]);

/** A Cloudflare Worker imports bytes as an ArrayBuffer, and any other module as a Uint8Array. */
export const arrayBuffers: Plugin = {
  name: 'array-buffers',
  setup(build) {
    const filter = new RegExp(`\\.(?:${BYTES.map((extension) => extension.slice(1)).join('|')})$`);
    build.onLoad({ filter }, ({ path }) => ({
      contents: `export default new Uint8Array(Buffer.from("${readFileSync(path, 'base64')}", "base64")).buffer;`,
    }));
  },
};

/** The detail of an error. */
export const NOT_BUILT = 'not built';

/** ELF, Mach-O (one or several processors) and PE. */
const LIBRARIES = ['7f454c46', 'cffaedfe', 'cafebabe', '4d5a'];

/** A WebAssembly.Module, and addons, which Node loads from a file. */
export class BinaryModules {
  /** Name in the artifact → path. */
  readonly addons: Map<string, string> = new Map();
  /** Installed packages that import addons. */
  readonly importers: Set<string> = new Set();

  readonly plugin: Plugin = {
    name: 'binary-modules',
    setup: (build) => {
      build.onResolve({ filter: /\.wasm\?module$/ }, ({ path, resolveDir }) => ({
        path: resolve(resolveDir, path.replace(/\?module$/, '')),
      }));
      build.onLoad({ filter: /\.wasm$/ }, ({ path }) => loadWasm(path));
      build.onLoad({ filter: /\.node$/ }, ({ path }) => this.#loadAddon(path));
      build.onResolve({ filter: /^baton:addon\// }, ({ path }) => ({
        path: path.replace('baton:addon', '.'),
        external: true,
      }));
    },
  };

  #loadAddon(path: string): OnLoadResult {
    const owner = packageOf(path);
    if (owner !== undefined) {
      this.importers.add(owner.directory);
      return { contents: 'module.exports = undefined;' };
    }
    const content = readFileSync(path);
    if (!LIBRARIES.some((magic) => content.toString('hex', 0, 4).startsWith(magic)))
      return {
        errors: [{ text: `${basename(path)} is not a compiled native addon`, detail: NOT_BUILT }],
      };
    const name = `${createHash('sha256').update(content).digest('hex').slice(0, 16)}${extname(path)}`;
    this.addons.set(name, path);
    return { contents: `module.exports = require("baton:addon/${name}");` };
  }
}

function loadWasm(path: string): OnLoadResult {
  const content = readFileSync(path);
  if (content.toString('latin1', 0, 4) !== '\0asm')
    return { errors: [{ text: `${basename(path)} is not a WebAssembly module` }] };
  const bytes = `Buffer.from("${content.toString('base64')}", "base64")`;
  return { contents: `export default new WebAssembly.Module(${bytes});` };
}
