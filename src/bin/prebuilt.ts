/**
 * Loads the command line and the processes of a cluster from one bundled file each, with V8's compiled code. Otherwise most of the start time goes into finding,
 * reading and compiling some four hundred modules. `npm run build` writes both ({@link ./prebuild.ts}).
 */
import { existsSync, readFileSync, statSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { cachedDataVersionTag, setFlagsFromString } from 'node:v8';
import { constants, Script } from 'node:vm';

/** The directory `dist/processes`. */
export const PREBUILT: string = fileURLToPath(new URL('../../processes/', import.meta.url));

/** The compiler updates this file whenever it writes output. */
export const COMPILED: string = fileURLToPath(new URL('../../.tsbuildinfo', import.meta.url));

/** 0: there is no such file. */
export function modifiedMs(path: string): number {
  return statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0;
}

type Wrapped = (
  exports: object,
  require: NodeJS.Require,
  module: { readonly exports: object },
  file: string,
  directory: string,
) => void;

/**
 * Makes V8 compile all code when it is loaded, and keep it. Otherwise a replica would compile most of the leader's code during a failover
 * (docs/internals/adr/0012-compiled-when-loaded.md).
 */
export function compileWhatIsLoaded(): void {
  for (const flag of ['--no-lazy', '--no-flush-bytecode']) setFlagsFromString(flag);
}

/** Compiled code depends on V8's version, the processor and the flags, so these are part of the file's name. */
export function codeFile(name: string): string {
  return `${PREBUILT}${name}.${cachedDataVersionTag().toString(16)}.code`;
}

/** Wraps the file as Node does for CommonJS modules. V8 compiles it at once unless `code` is valid. */
export function compiled(name: string, code: Buffer | undefined): Script {
  // V8 stores this name in the compiled code, which is installed on other machines.
  const filename = `baton/dist/processes/${name}.cjs`;
  return new Script(
    `(function (exports, require, module, __filename, __dirname) {${readFileSync(`${PREBUILT}${name}.cjs`, 'ascii')}\n})`,
    { filename, cachedData: code, importModuleDynamically: constants.USE_MAIN_CONTEXT_DEFAULT_LOADER },
  );
}

/** Runs the file. @returns its exports */
export function exportsOf(name: string, script: Script): object {
  const filename = `${PREBUILT}${name}.cjs`;
  const module = { exports: {} };
  const wrapped = script.runInThisContext() as Wrapped;
  wrapped(module.exports, createRequire(filename), module, filename, dirname(filename));
  return module.exports;
}

/** @param fromModules loads the same from a checkout's modules if there is no bundle or it is outdated */
export async function loadPrebuilt<T extends object>(
  name: string,
  fromModules: () => Promise<T>,
): Promise<T> {
  const builtMs = modifiedMs(`${PREBUILT}${name}.cjs`);
  if (builtMs === 0 || builtMs < modifiedMs(COMPILED)) return fromModules();
  const code = codeFile(name);
  return exportsOf(name, compiled(name, existsSync(code) ? readFileSync(code) : undefined)) as T;
}

export function loadProcess<T extends object>(name: string, fromModules: () => Promise<T>): Promise<T> {
  compileWhatIsLoaded();
  return loadPrebuilt(name, fromModules);
}
