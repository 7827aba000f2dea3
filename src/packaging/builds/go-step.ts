/**
 * Defines and runs the build step that compiles a Go program for the workers' platform, with the Go toolchain
 * of this machine. Go modules, Lambda functions and the commands of processes use it.
 */
import { join } from 'node:path';
import { readSourceText } from '../../config/text.ts';
import { OWN_PLATFORM } from '../../os/machine.ts';
import { entriesOf } from '../files/own-files.ts';
import { shellWord } from '../files/source.ts';
import type { GoStep, WorkCopy } from './step.ts';

/** With these tags a program needs no C library, unless one of its packages does. */
const FLAGS = ['-trimpath', '-buildvcs=false', '-tags=netgo,osusergo'];

/**
 * Creates the step.
 * @param directory the absolute path of the project
 * @param source the main package
 * @param file the compiled program's path in the work copy, the copy of the project that is packaged
 */
export function goStep(directory: string, source: string, file: string, platform: string): GoStep {
  const [system, architecture] = platform.split('/');
  const variables = platform === OWN_PLATFORM ? '' : `GOOS=${system} GOARCH=${architecture} `;
  const shown = `${variables}go build -o ${file} ${shellWord(source)}`;
  return { action: 'go', shown, directory, source, file, platform };
}

/** Whether a directory has a Go file with a `main` function, apart from tests. */
export function hasGoMain(directory: string): boolean {
  return entriesOf(directory)
    .filter((entry) => entry.isFile() && /(?<!_test)\.go$/.test(entry.name))
    .some(({ name }) => /^func main\(/m.test(readSourceText(join(directory, name))));
}

/**
 * Runs the step. Go runs in the project itself, where go.work and replaced modules are found, but writes
 * nothing there.
 */
export function buildGo({ directory, source, file, platform }: GoStep, copy: WorkCopy): Promise<void> {
  const [GOOS = '', GOARCH = ''] = platform.split('/');
  const command = ['go', 'build', ...FLAGS, '-o', join(copy.directory, file), source];
  return copy.run(command, { cwd: directory, env: { GOOS, GOARCH } });
}
