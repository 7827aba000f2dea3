/** The last step of `npm run build`: bundles the command line and each process of a cluster into one file, and stores V8's compiled code for each ({@link ./prebuilt.ts}). */
import { execFileSync } from 'node:child_process';
import { rmSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { NODE_FLAGS } from '../config/cluster.ts';
import { buildDashboard } from './build-dashboard.ts';
import { PYTHON_MODULES, writeBundles } from './build-bundles.ts';
import type * as CommandLine from './command-line.ts';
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
  const changed = [
    COMPILED,
    ...PYTHON_MODULES.map((path) => ROOT + path),
    `${ROOT}package.json`,
    `${ROOT}node_modules/.package-lock.json`,
  ].map(modifiedMs);
  const bundles = [COMMAND_LINE, ...PROCESSES].map((name) => `${PREBUILT}${name}.cjs`);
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
  buildDashboard(ROOT);
  // Functions without jails leave them, with the paths of this machine.
  rmSync(`${PREBUILT}__pycache__`, { recursive: true, force: true });
  if (!isFresh()) {
    await writeBundles(ROOT);
    for (const flags of FLAGS) execFileSync(process.execPath, [...flags, self, 'code'], { stdio: 'inherit' });
  }
}
