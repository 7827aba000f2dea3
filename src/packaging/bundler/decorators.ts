/** Tells of `emitDecoratorMetadata`, which the bundler does not support, because it compiles without types. */
import { getTsconfig } from 'get-tsconfig';
import type { ModulePlaces } from './module-places.ts';

/** esbuild's helper for `experimentalDecorators`. */
const DECORATES = 'var __decorateClass = ';
const TYPESCRIPT = /\.[cm]?tsx?$/;

/** @param files absolute paths of the bundled files, without installed packages */
export function decoratorNotices(
  code: Pick<ModulePlaces, 'includes'>,
  files: readonly string[],
): readonly string[] {
  if (!code.includes(DECORATES)) return [];
  const cache = new Map<string, never>();
  const isWanted = files.some(
    (file) =>
      TYPESCRIPT.test(file) &&
      getTsconfig(file, 'tsconfig.json', cache)?.config.compilerOptions?.emitDecoratorMetadata === true,
  );
  if (!isWanted) return [];
  return [
    'emitDecoratorMetadata in tsconfig.json has no effect, because modules are compiled without types; if decorators need it, compile with tsc and deploy its output',
  ];
}
