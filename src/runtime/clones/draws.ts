/**
 * Notices the random values that a template draws while it loads. All its clones would have them
 * (docs/internals/adr/0054-clone-files-and-randomness.md).
 */
import crypto from 'node:crypto';
import fs from 'node:fs';
import { findSourceMap, syncBuiltinESMExports } from 'node:module';
import { Buffer, URL } from '../node-globals.ts';

const DRAWING = /^(?:random|pseudoRandom|p?rng$|getRandomValues|encapsulate|generate(?:Key|Prime))/;
const OPENING = /^(?:open|readFile)(?:Sync)?$/;
const DEVICES = /^(?:file:\/\/)?(?:\/dev\/u?random|\/proc\/sys\/kernel\/random\/uuid)$/;
const PACKAGE = /^.*node_modules\/((?:@[^/]+\/)?[^/]+)/;
const MODULE = /^(?:file:|\/)/;
const FRAMES = 16;
/** A stack trace takes far longer than a draw, and a load may draw millions of values. */
const TRACED_DRAWS = 2_000;
/**
 * The caller of a draw that is not traced, or whose stack has only Node's own code, as in
 * `setTimeout(randomUUID)`.
 */
const UNKNOWN = 'unidentified code';

/** The stack of each traced draw. Undefined: nothing is watched. */
let stacks: (readonly string[])[] | undefined;

function callSites(): readonly NodeJS.CallSite[] {
  // oxlint-disable-next-line typescript/unbound-method
  const { prepareStackTrace, stackTraceLimit } = Error;
  Error.prepareStackTrace = (_error, sites) => sites;
  Error.stackTraceLimit = FRAMES;
  const sites: unknown = new Error('for its stack').stack;
  Object.assign(Error, { prepareStackTrace, stackTraceLimit });
  return Array.isArray(sites) ? (sites as NodeJS.CallSite[]) : [];
}

/** The source files on the stack outside Node and the shim, the innermost first. */
export function callingFiles(): readonly string[] {
  const sites = callSites();
  const shim = sites[0]?.getFileName();
  return sites.flatMap((site) => {
    const file = site.getFileName() ?? '';
    return file !== shim && MODULE.test(file) ? sourceOf(site, file) : [];
  });
}

/** A bundle's source map leads to the package that the code came from. */
function sourceOf(site: NodeJS.CallSite, file: string): string {
  if (PACKAGE.test(file)) return file;
  const line = (site.getLineNumber() ?? 1) - 1;
  const column = (site.getColumnNumber() ?? 1) - 1;
  const entry = findSourceMap(file)?.findEntry(line, column) ?? {};
  return 'originalSource' in entry ? String(entry.originalSource) : file;
}

export function noteDraw(): void {
  if (stacks !== undefined && stacks.length < TRACED_DRAWS) stacks.push(callingFiles());
}

/** A proxy keeps the function's properties, such as those for `promisify`. */
function watch(owner: object, names: RegExp, onCall: (first: unknown) => void): void {
  for (const name of Object.getOwnPropertyNames(owner).filter((one) => names.test(one))) {
    const watched = new Proxy(Reflect.get(owner, name) as (...given: unknown[]) => unknown, {
      apply(original, self, given: unknown[]): unknown {
        if (stacks !== undefined) onCall(given[0]);
        return Reflect.apply(original, self, given);
      },
    });
    // It fails for `crypto.getRandomValues`, which calls that of Web Crypto.
    Reflect.set(owner, name, watched);
  }
}

function noteDevice(path: unknown): void {
  const isPath = typeof path === 'string' || path instanceof URL || Buffer.isBuffer(path);
  if (isPath && DEVICES.test(path.toString())) noteDraw();
}

/** Call this before the function loads. The replacement of `Math.random` calls {@link noteDraw} itself. */
export function watchDraws(): void {
  const { webcrypto, DiffieHellman, DiffieHellmanGroup, ECDH } = crypto;
  const prototypes = [
    Object.getPrototypeOf(webcrypto),
    Object.getPrototypeOf(webcrypto.subtle),
    ...[DiffieHellman, DiffieHellmanGroup, ECDH].map(({ prototype }) => prototype),
  ] as object[];
  for (const owner of [crypto, ...prototypes]) watch(owner, DRAWING, noteDraw);
  for (const owner of [fs, fs.promises]) watch(owner, OPENING, noteDevice);
  syncBuiltinESMExports();
  stacks = [];
}

const packageOf = (file: string): string | undefined => PACKAGE.exec(file)?.[1];

/**
 * A package's file that has registered a reset is trusted to repeat its draws, also those through the
 * package's other files. The function's own code is not: its callback may have another purpose.
 * @param resetting the files that have registered a callback for each clone
 * @returns the packages, and the function's own files, whose random values all clones would share
 */
export function stopWatchingDraws(resetting: ReadonlySet<string>): readonly string[] {
  const traced = stacks ?? [];
  stacks = undefined;
  const drawers = new Set<string>();
  for (const files of traced) {
    const [innermost = UNKNOWN] = files;
    const name = packageOf(innermost);
    if (name === undefined) drawers.add(innermost.replace(/^.*?\/app\//, ''));
    else if (!files.some((file) => resetting.has(file) && packageOf(file) === name)) drawers.add(name);
  }
  return drawers.size === 0 && traced.length === TRACED_DRAWS ? [UNKNOWN] : [...drawers];
}
