/**
 * baton's package has only types for functions, but `import { type Handler } from 'baton'` may remain an
 * import. It becomes an empty module, whether or not the package is installed.
 */
import { existsSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import type { Plugin } from 'esbuild';

const NAMESPACE = 'baton-types';
/** Set on the requests of this plugin to the bundler itself. */
const OWN = Symbol('own');

export const ownPackage: Plugin = {
  name: 'own-package',
  setup(build) {
    build.onResolve({ filter: /^baton$/ }, async ({ path, importer, resolveDir, kind, pluginData }) => {
      if (pluginData !== undefined) return undefined;
      const found = await build.resolve(path, { importer, resolveDir, kind, pluginData: OWN });
      // Another package or an alias of this name stays.
      return found.errors.length > 0 || isOwnModule(found.path) ? { path, namespace: NAMESPACE } : undefined;
    });
    build.onLoad({ filter: /./, namespace: NAMESPACE }, () => ({ contents: 'export {};' }));
  },
};

function isOwnModule(file: string): boolean {
  return basename(file) === 'function.js' && existsSync(join(dirname(file), 'baton.schema.json'));
}
