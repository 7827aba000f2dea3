/** The steps of a build, and the work copy in which they run. */
import { shellWord } from '../files/source.ts';

export interface RunOptions {
  /** Default: the function's directory in the work copy. */
  readonly cwd?: string;
  readonly env?: Readonly<Record<string, string>>;
  /** For the error if the command fails. */
  readonly hint?: string | undefined;
}

/** The paths are absolute, and in the build cache. */
export interface WorkCopy {
  /** The copy of the function's directory. */
  readonly directory: string;
  /** The copy of `Steps.root`. */
  readonly root: string;
  /** For files that are not packaged. It stays between builds. */
  readonly scratch: string;
  /** Prints a fact that the user should know. */
  notify(line: string): void;
  /** @throws BatonError `invalid-argument` with the command and the end of its output */
  run(command: readonly string[], options?: RunOptions): Promise<void>;
}

export interface Step {
  /** As the plan shows it. */
  readonly shown: string;
  run(copy: WorkCopy): Promise<void> | void;
}

export interface Steps {
  /** They run again only if they or the inputs have changed. */
  readonly install: readonly Step[];
  /** Absolute paths of manifests and lock files. They need not exist. */
  readonly inputs: readonly string[];
  readonly build: readonly Step[];
  /** The directory that is copied, if it is above the function's: the root of a workspace. */
  readonly root?: string;
  /** Absolute paths of further sources, outside that directory. */
  readonly outside?: readonly string[];
  /** Absolute paths of files that are not copied. */
  readonly withheld?: readonly string[];
  /** Entries of the function's directory in which a build keeps its own cache. */
  readonly caches?: readonly string[];
  /** Facts for the plan. */
  readonly notes?: readonly string[];
}

export const NO_STEPS: Steps = { install: [], inputs: [], build: [] };

export function hasSteps({ install, build }: Steps): boolean {
  return install.length + build.length > 0;
}

export function commandText(command: readonly string[]): string {
  const [program, flag, line] = command;
  if (program === 'sh' && flag === '-c' && command.length === 3) return line ?? '';
  return command.map((word) => (/^[\w@./=:,-]+$/.test(word) ? word : shellWord(word))).join(' ');
}

export function commandStep(command: readonly string[], options?: RunOptions): Step {
  return { shown: commandText(command), run: (copy) => copy.run(command, options) };
}
