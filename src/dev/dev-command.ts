/** The key `dev`: a framework's own development server, which runs instead of the function's code. */
import { join, relative } from 'node:path';
import type { Requested, Written } from '../cli/deploy/stage-types.ts';
import { usage } from '../cli/arguments/usage.ts';
import { managerOf, scriptsOf, shell } from '../packaging/inspect.ts';
import { workspaceOf } from '../sources/project-root.ts';
import { statOf } from '../sources/paths.ts';
import { manifestOf } from '../sources/manifest.ts';

type Document = Written['document'];

/** Set in its sandboxes, so that `baton dev` refuses to start below itself. */
export const INSIDE_DEV = 'BATON_DEV_COMMAND';
export const PORT_HINT =
  'its command must listen on $PORT, as in dev: npm run dev -- --port $PORT --host $HOST';

/** A development server compiles before it listens, and keeps its results in memory. */
const DEFAULTS = { startTimeoutMs: 30_000 };
const MEMORY_LIMIT_MIB = 16_384;
/** These describe the deployed code. */
const OF_CODE = new Set([
  'image',
  'artifact',
  'parts',
  'runtime',
  'entry',
  'args',
  'user',
  'assets',
  'lambda',
]);

const BATON_DEV = /\bbaton(?:\.[jt]s|@\S*)?['"]?(?:\s+-\S*)*\s+['"]?dev(?![\w:./-])/;
/** These ignore the variables PORT and HOST. */
const NEEDS_FLAGS =
  /\b(?:vite|vitepress|astro|ng|parcel|webpack|webpack-dev-server|rsbuild|rspack|react-router|svelte-kit|vinxi|gatsby|docusaurus|vue-cli-service)\b/;
const FIXED_PORT = /\s(?:-p|--port)[ =]\d/;

/** The function as a program that is started with its key `dev`. @throws BatonError `invalid-argument` */
export function withDevCommand(described: Requested, line: string): Requested {
  const { document, path, base = '.', where } = described;
  const directory = path !== undefined && statOf(path)?.isDirectory() === true ? path : base;
  if (startsBatonDev(line, directory))
    throw usage(`${where}dev`, `${line} starts baton dev`, 'name the server itself, such as dev: next dev');
  const kept = Object.entries(document).filter(([key]) => !OF_CODE.has(key));
  return {
    ...described,
    path: directory,
    document: { ...Object.fromEntries(kept), command: shell(directory, line) },
    buildKeys: { procfile: described.buildKeys?.procfile, build: false },
  };
}

function startsBatonDev(line: string, directory: string): boolean {
  return scriptsOf(line, directory).some((script) => BATON_DEV.test(script));
}

/** The keys of a development server. It has one sandbox, because it holds locks and the browser's socket. */
export function asDevServer(document: Document): Document {
  if (document['web'] === false) return document;
  const own = { concurrency: 0, stopFirst: true, memoryLimitMiB: MEMORY_LIMIT_MIB };
  return { ...DEFAULTS, ...withOneSandbox(document, 1), ...own };
}

export function withOneSandbox(document: Document, min: 0 | 1): Document {
  const {
    initial: _initial,
    activation: _activation,
    keepPausedMs: _kept,
    clone: _clone,
    ...rest
  } = document;
  return { ...rest, min, max: 1 };
}

/** The line to add to a project that would be built after each save. Undefined: it has no such script. */
export async function devSuggestion({
  document,
  path = '',
  file,
  buildKeys,
}: Requested): Promise<string | undefined> {
  const { dev, build } = manifestOf(path).scripts ?? {};
  const hasBuild = build !== undefined || typeof buildKeys?.build === 'string';
  if (typeof dev !== 'string' || !hasBuild || startsBatonDev('npm run dev', path)) return undefined;
  const { program } = await managerOf(workspaceOf(path) ?? path);
  const script = scriptsOf(dev, path).join(' ');
  const address = NEEDS_FLAGS.test(script) ? ' --port $PORT --host $HOST' : '';
  const flags = address || (FIXED_PORT.test(script) || /\bwrangler\b/.test(script) ? ' --port $PORT' : '');
  const line = `${program} run dev${flags && program === 'npm' ? ' --' : ''}${flags}`;
  const target = relative('.', file ?? join(path, 'baton.yaml'));
  return `${document.name}: to run its own development server instead of a build, add this line to ${target}:\n  dev: ${line}`;
}
