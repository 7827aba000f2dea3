/** The last step of `npm run build`: bundles the command line and each process of a cluster into one file, and stores V8's compiled code for each ({@link ./prebuilt.ts}). */
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build as bundle, type Plugin } from 'esbuild';
import { NODE_FLAGS } from '../config/cluster.ts';
import { buildDashboard } from './build-dashboard.ts';
import type * as CommandLine from './command-line.ts';
import { restoreEsbuildLauncher } from './esbuild-launcher.ts';
import {
  codeFile,
  COMPILED,
  compiled,
  compileWhatIsLoaded,
  exportsOf,
  modifiedMs,
  PREBUILT,
} from './prebuilt.ts';
import { recordCommit } from './record-commit.ts';

const ROOT = fileURLToPath(new URL('../../../', import.meta.url));

const COMMAND_LINE = 'command-line';
const PROCESSES = ['control-plane', 'data-plane', 'worker'] as const;

/** Node flags of the processes: with `baton up`, and as services. {@link isFresh} checks the files of the last entry. */
const FLAGS: readonly (readonly string[])[] = [NODE_FLAGS, []];

/** `require.resolve` would refuse a file that its package does not export. */
const BANNER = `const PREBUILT = __dirname, installed = (path) =>
  require.resolve.paths(path).map((folder) => require("node:path").join(folder, path)).find(require("node:fs").existsSync);`;

/** Modules that read files next to themselves get their original path, not that of the bundle. */
const ownPlaces: Plugin = {
  name: 'own-places',
  setup(build) {
    build.onLoad({ filter: /\.[cm]?js$/ }, ({ path }) => {
      const text = readFileSync(path, 'utf8');
      if (!/\b__dirname\b|\b__filename\b|import\.meta\.url/.test(text)) return undefined;
      const installed = /[\\/]node_modules[\\/](.+)$/.exec(path.slice(ROOT.length - 1))?.[1];
      const place =
        installed === undefined
          ? `require("node:path").join(PREBUILT, ${JSON.stringify(relative(PREBUILT, path))})`
          : `installed(${JSON.stringify(installed.replaceAll('\\', '/'))})`;
      const isModule = /^(import|export)\b/m.test(text);
      const own = isModule
        ? `const ownUrl = require("node:url").pathToFileURL(${place}).href;`
        : `const __filename = ${place}, __dirname = require("node:path").dirname(__filename);`;
      const strict = /^(\s*(['"])use strict\2;?)?/.exec(text)?.[0] ?? '';
      return { contents: `${strict};${own}${text.slice(strict.length)}`, loader: 'js' };
    });
  },
};

async function writeBundles(): Promise<void> {
  rmSync(PREBUILT, { recursive: true, force: true });
  mkdirSync(PREBUILT);
  const { outputFiles } = await bundle({
    entryPoints: [COMMAND_LINE, ...PROCESSES.map((name) => `processes/${name}`)].map((path) =>
      fileURLToPath(new URL(`./${path}.js`, import.meta.url)),
    ),
    entryNames: '[name]',
    outdir: PREBUILT,
    outExtension: { '.js': '.cjs' },
    bundle: true,
    format: 'cjs',
    platform: 'node',
    target: 'node20',
    // Few runs need the certificate library, so it stays out of the files that every start reads.
    external: ['esbuild', '@peculiar/x509', 'reflect-metadata'],
    define: { 'import.meta.url': 'ownUrl' },
    banner: { js: BANNER },
    plugins: [ownPlaces],
    legalComments: 'none',
    logLevel: 'warning',
    write: false,
  });
  for (const { path, text } of outputFiles) writeFileSync(path, inAscii(text));
}

/**
 * esbuild leaves other characters in comments and regular expressions (https://esbuild.github.io/api/#charset). One of them doubles the
 * memory of the whole text, and the time to load it.
 */
function inAscii(code: string): string {
  return code.replaceAll(
    /[\u0080-\uffff]/g,
    (one) => `\\u${one.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}

/** The program inside JavaScript sandboxes: one file, which is all that a jail needs to hold. */
async function writeShim(): Promise<void> {
  await bundle({
    entryPoints: [fileURLToPath(new URL('../runtime/shim.js', import.meta.url))],
    outfile: `${PREBUILT}shim.cjs`,
    bundle: true,
    format: 'cjs',
    platform: 'node',
    target: 'node20',
    // ws does without them.
    external: ['bufferutil', 'utf-8-validate'],
    legalComments: 'none',
    logLevel: 'warning',
  });
}

/** A command runs a small part of its file, so only what every command runs is kept. */
async function keepCommandLineCode(): Promise<void> {
  const script = compiled(COMMAND_LINE, undefined);
  const { run } = exportsOf(COMMAND_LINE, script) as typeof CommandLine;
  const terminal = { out: () => undefined, err: () => undefined, ask: undefined };
  await run({ terminal, version: '', self: [], addProcessCommands: () => undefined }, ['--help']);
  writeFileSync(codeFile(COMMAND_LINE), script.createCachedData());
}

async function keepCode(): Promise<void> {
  await keepCommandLineCode();
  compileWhatIsLoaded();
  for (const name of PROCESSES) writeFileSync(codeFile(name), compiled(name, undefined).createCachedData());
}

/** Whether the bundles are newer than the compiler's output and the installed packages, and the code is from this version of V8. */
function isFresh(): boolean {
  const changed = [COMPILED, `${ROOT}node_modules/.package-lock.json`].map(modifiedMs);
  const bundles = [COMMAND_LINE, ...PROCESSES, 'shim'].map((name) => `${PREBUILT}${name}.cjs`);
  const commandLineCode = codeFile(COMMAND_LINE);
  compileWhatIsLoaded();
  const built = [...bundles, commandLineCode, ...PROCESSES.map(codeFile)].map(modifiedMs);
  return Math.min(...changed) > 0 && Math.min(...built) > Math.max(...changed);
}

const self = fileURLToPath(import.meta.url);
if (process.argv[2] === 'code') await keepCode();
else {
  // The commit changes also when no source file does.
  recordCommit(ROOT);
  restoreEsbuildLauncher(ROOT);
  buildDashboard(ROOT);
  if (!isFresh()) {
    await writeBundles();
    await writeShim();
    for (const flags of FLAGS) execFileSync(process.execPath, [...flags, self, 'code'], { stdio: 'inherit' });
  }
}
