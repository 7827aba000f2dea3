/**
 * Provides the esbuild plugin with which bundle.ts makes imports of packages behave as in Node. An import
 * that an installed package cannot resolve is an error only when it is loaded, because drivers are often
 * optional. Packages that are copied beside the bundle are loaded from there. The constants below name the
 * plugin's namespaces, one for each such case.
 */
import { relative, sep } from 'node:path';
import type { OnResolveArgs, OnResolveResult, Plugin, PluginBuild } from 'esbuild';
import {
  isModule,
  manifestOf,
  packageOf,
  type InstalledPackages,
  type Package,
} from '../node/installed-packages.ts';

const MISSING = 'missing';
/** A copied package in this namespace is loaded when the code asks for it, as by require(). */
const COPIED = 'copied';
/**
 * A copied package in this namespace is loaded with the bundle, in the order of the imports, because some
 * packages change what others find.
 */
const IMPORTED = 'imported';
const IMPORT = 'import';
/** The mark on this plugin's own requests to the bundler, which it must not handle again. */
const OWN = Symbol('own');

/**
 * Creates the plugin.
 * @param missing the imports of installed packages that the bundler does not find
 */
export function likeNode(packages: InstalledPackages, missing: ReadonlySet<string>): Plugin {
  // The filter has only the names that need it, because the bundler calls the plugin for each import that
  // matches, which takes longer than to bundle it.
  const names = [...[...missing].map(escaped), ...packages.names.map((name) => `${escaped(name)}(?:/.*)?`)];
  return {
    name: 'like-node',
    setup(build) {
      build.onResolve({ filter: new RegExp(`^(?:${names.join('|')})$`) }, (args) => {
        if (args.pluginData === OWN || args.kind === 'entry-point') return undefined;
        if (args.namespace === IMPORTED) return { path: args.path, namespace: IMPORT };
        if ([COPIED, IMPORT].includes(args.namespace)) return { path: args.path, external: true };
        return resolveLikeNode(build, packages, args);
      });
      build.onLoad({ filter: /./, namespace: MISSING }, ({ path }) => ({
        contents: `module.exports = undefined; throw Object.assign(new Error(${JSON.stringify(`Cannot find module '${path}'`)}), { code: 'MODULE_NOT_FOUND' });`,
      }));
      build.onLoad({ filter: /./, namespace: COPIED }, ({ path }) => ({
        contents: `module.exports = require(${JSON.stringify(path)});`,
      }));
      // The import passes through a CommonJS module, from which the bundler takes any name. Node would take
      // only those that it recognizes.
      build.onLoad({ filter: /./, namespace: IMPORTED }, ({ path }) => ({
        contents: `module.exports = require(${JSON.stringify(path)}).default;`,
      }));
      build.onLoad({ filter: /./, namespace: IMPORT }, ({ path }) => ({
        contents: `import value from ${JSON.stringify(path)}; export default value;`,
      }));
    },
  };
}

function escaped(text: string): string {
  return text.replaceAll(/[^\w/-]/g, '\\$&');
}

async function resolveLikeNode(
  build: PluginBuild,
  packages: InstalledPackages,
  { path, importer, namespace, resolveDir, kind, with: attributes }: OnResolveArgs,
): Promise<OnResolveResult | undefined> {
  const from = packageOf(importer);
  if (from === undefined && packages.isEmpty) return undefined;
  const found = await build.resolve(path, {
    importer,
    namespace,
    resolveDir,
    kind,
    with: attributes,
    pluginData: OWN,
  });
  if (found.errors.length > 0) {
    if (from === undefined) return undefined;
    return kind === 'require-resolve' ? { path, external: true } : { path, namespace: MISSING };
  }
  const owner = packageOf(found.path);
  if (found.external || owner === undefined || owner.directory === from?.directory || !packages.has(owner))
    return undefined;
  if (kind === 'require-resolve') return { path, external: true };
  if (kind === 'require-call') return { path, namespace: COPIED };
  const exact = exactPath(path, found.path, owner);
  if (isModule(found.path)) return { path: exact, external: true };
  return kind === 'import-statement' ? { path: exact, namespace: IMPORTED } : { path, namespace: COPIED };
}

/**
 * Returns the path for an import. That needs the whole name of a file, unless "exports" has another name for
 * it (https://nodejs.org/api/esm.html#mandatory-file-extensions).
 */
function exactPath(path: string, file: string, { directory, name }: Package): string {
  const isNamed = path === name || manifestOf(directory).exports !== undefined;
  return isNamed ? path : [name, ...relative(directory, file).split(sep)].join('/');
}
