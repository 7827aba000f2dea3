/**
 * Node's own copy of undici: its `fetch` client, with `Request`, `Response` and `Headers`. Loading it takes a
 * third of a sandbox's boot.
 *
 * Node 22 and later load it when one of these globals is read, even as a descriptor. A program that replaces
 * them can therefore reach Node's classes later only through the internal module, for which the worker passes
 * `--expose-internals`. Without that module the globals are read at the first call
 * (docs/internals/adr/0057-deferred-requests-and-responses.md).
 */
import { Blob, File } from 'node:buffer';
import Module, { isBuiltin, syncBuiltinESMExports } from 'node:module';
import type * as Streams from 'node:stream/web';
import { builtin } from './builtin.ts';
import { EXPOSE_INTERNALS } from './protocol.ts';

const UNDICI = 'internal/deps/undici/undici';
/**
 * undici's copies share their dispatcher under these keys (lib/global.js). The first copy that loads creates
 * it.
 */
const DISPATCHERS = [1, 2].map((version) => Symbol.for(`undici.globalDispatcher.${version}`));

export type Undici = Pick<typeof globalThis, 'FormData' | 'Headers' | 'Request' | 'Response'>;

/** Most functions never need them. */
export const webStreams = (): typeof Streams => builtin('node:stream/web') as typeof Streams;

let loaded: Undici | undefined;

export function undici(): Undici {
  if (loaded !== undefined) return loaded;
  const { FormData, Headers, Request, Response } = isBuiltin(UNDICI) ? loadInternal() : globalThis;
  loaded = { FormData, Headers, Request, Response };
  return loaded;
}

/**
 * undici keeps the global classes that it finds when it loads. By then a function may have replaced them with
 * polyfills.
 */
function loadInternal(): Undici {
  const { ReadableStream } = webStreams();
  const replaced = Object.entries({ Blob, File, ReadableStream })
    .map(([name, own]) => ({ name, own, current: Reflect.get(globalThis, name) as unknown }))
    .filter(({ own, current }) => own !== current);
  for (const { name, own } of replaced) Reflect.set(globalThis, name, own);
  try {
    return builtin(UNDICI) as Undici;
  } finally {
    for (const { name, current } of replaced) Reflect.set(globalThis, name, current);
  }
}

/**
 * Call this before the globals are replaced. Node's copy still loads before any that a function brings, so
 * `fetch` keeps its own dispatcher.
 */
export function loadUndiciOnDemand(): void {
  if (!isBuiltin(UNDICI) || DISPATCHERS.some((key) => key in globalThis)) return void undici();
  const load = (): void => {
    for (const key of DISPATCHERS) Reflect.deleteProperty(globalThis, key);
    // If Node's copy itself reads the key, it is loading already, and its exports are incomplete.
    loadInternal();
  };
  for (const key of DISPATCHERS)
    Object.defineProperty(globalThis, key, {
      configurable: true,
      get(): unknown {
        load();
        return Reflect.get(globalThis, key);
      },
      set(dispatcher: unknown) {
        load();
        Reflect.set(globalThis, key, dispatcher);
      },
    });
}

/**
 * Functions pass `execArgv` on to their threads and child processes, and some libraries load all of
 * `builtinModules`.
 */
export function hideInternals(): void {
  process.execArgv = process.execArgv.filter((flag) => flag !== EXPOSE_INTERNALS);
  const builtinModules = Object.freeze(Module.builtinModules.filter((id) => !id.startsWith('internal/')));
  Object.assign(Module, { builtinModules });
  syncBuiltinESMExports();
}
