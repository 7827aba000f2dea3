/** The steps of a build, and the work copy in which they run. */
import { isBatonError } from '../../lib/errors.ts';
import { shellWord } from '../files/source.ts';
import type { Requirements } from './python-requirements.ts';

export type Variables = Readonly<Record<string, string>>;

/** A program that ./tools.ts provides. */
export interface Tool {
  readonly program: string;
  readonly registry: 'npm' | 'pypi';
  /** As the registry's client takes them, such as `pnpm@10` or `uv>=0.9`. */
  readonly packages: readonly string[];
  /** The program on this machine's PATH is used if its version is in this range of npm's. Default: never. */
  readonly own?: string;
}

export interface RunOptions {
  /** Names the command in an error. Default: its words. */
  readonly shown?: string | undefined;
  /** Default: the function's directory in the work copy. */
  readonly cwd?: string;
  readonly env?: Variables;
  /** A directory that comes first on its PATH. */
  readonly programs?: string;
  /** For the error if the command fails. */
  readonly hint?: string | undefined;
  /** Gets the standard output, which is then not shown as progress or in an error. */
  readonly onOutput?: ((text: string) => void) | undefined;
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

interface Shown {
  /** As the plan shows it. */
  readonly shown: string;
}

/** A command that prints the directories of the packages for production, or one that installs only those. */
export type ProductionQuery = { readonly list: readonly string[] } | { readonly install: readonly string[] };

export interface CommandStep extends Shown, Pick<RunOptions, 'env' | 'hint'> {
  readonly action: 'command';
  readonly command: readonly string[];
  /** Its working directory, as a path from `Steps.root`. Default: the function's directory. */
  readonly place?: string;
  /** Set if it installs Node packages. */
  readonly production?: ProductionQuery;
}

export interface ForeignPackagesStep extends Shown {
  readonly action: 'foreign-packages';
  readonly platform: string;
}

/** The interpreter that packages are installed for. */
export interface PythonTarget {
  readonly version: string;
  readonly platform: string;
  readonly hint: string;
}

export interface PythonPackagesStep extends Shown, Pick<Requirements, 'source'> {
  readonly action: 'python-packages';
  /** Undefined: the environment gets no dependencies. */
  readonly manager: Requirements['manager'] | undefined;
  /** The absolute path of the project, if its own package is installed too (./python-own-package.ts). */
  readonly project?: string | undefined;
  readonly target: PythonTarget;
  /** Some packages are built from local files. */
  readonly hasLocals: boolean;
  /** The target is the workers' `python3`. */
  readonly isUsual: boolean;
  /** The environment does not see the packages of the machine. */
  readonly isIsolated: boolean;
}

export interface PythonServersStep extends Shown {
  readonly action: 'python-servers';
  readonly target: PythonTarget;
  readonly packages: readonly string[];
}

export interface CollectStaticStep extends Shown {
  readonly action: 'collect-static';
  /** Their names. */
  readonly secrets: readonly string[];
}

export interface GoStep extends Shown {
  readonly action: 'go';
  /** The absolute path of the project. */
  readonly directory: string;
  readonly source: string;
  readonly file: string;
  readonly platform: string;
}

export interface ImageStep extends Shown {
  readonly action: 'image';
  /** The builder and its arguments, without the tag and the context. */
  readonly command: readonly string[];
}

/** Plain data, which ./run-step.ts carries out. */
export type Step =
  | CommandStep
  | ForeignPackagesStep
  | PythonPackagesStep
  | PythonServersStep
  | CollectStaticStep
  | GoStep
  | ImageStep;

export interface Steps {
  /** They run again only if they or the inputs have changed. */
  readonly install: readonly Step[];
  /** Absolute paths of manifests and lock files. They need not exist. */
  readonly inputs: readonly string[];
  /** The installation's scripts that may read any source. They run instead of an installation that is kept. */
  readonly hooks?: readonly Step[];
  /** Absolute paths of the packages that have such scripts. */
  readonly hooked?: readonly string[];
  readonly build: readonly Step[];
  /** The commands, and the scripts that they run, get this package manager by its name. */
  readonly manager?: Tool | undefined;
  /** The directory that is copied, if it is above the function's: the root of a workspace. */
  readonly root?: string;
  /** Absolute paths of further sources, outside that directory. */
  readonly outside?: readonly string[];
  /** Absolute paths of files that are not copied. */
  readonly withheld?: readonly string[];
  /** Paths from the function's directory that stay between builds. They hold caches that do not depend on earlier output. */
  readonly caches?: readonly string[];
  /** Facts for the plan. */
  readonly notes?: readonly string[];
}

export const NO_STEPS: Steps = { install: [], inputs: [], build: [] };

export function hasSteps({ install, build }: Steps): boolean {
  return install.length + build.length > 0;
}

/** False for a Python environment without dependencies. */
export function installsPythonPackages(step: Step): boolean {
  return step.action === 'python-packages' && step.manager !== undefined;
}

export function joinedSteps(all: readonly Steps[]): Steps {
  const install = all.flatMap((one) => one.install);
  const isReplaced = (step: Step): boolean =>
    step.action === 'python-packages' && step.manager === undefined && install.some(installsPythonPackages);
  const [root] = all.flatMap((one) => one.root ?? []).toSorted((one, other) => one.length - other.length);
  return {
    ...all[0],
    ...(root !== undefined && { root }),
    manager: all.find((one) => one.manager !== undefined)?.manager,
    install: install.filter((step) => !isReplaced(step)),
    hooks: all.flatMap((one) => one.hooks ?? []),
    hooked: all.flatMap((one) => one.hooked ?? []),
    inputs: all.flatMap((one) => one.inputs),
    build: all.flatMap((one) => one.build),
    outside: all.flatMap((one) => one.outside ?? []),
    withheld: all.flatMap((one) => one.withheld ?? []),
    notes: all.flatMap((one) => one.notes ?? []),
  };
}

/** @param reason why the project's own installation or output does not count; undefined: it has none */
export function withReason(reason: string | undefined, steps: Steps): Steps {
  return reason === undefined
    ? steps
    : { ...steps, notes: [reason, ...(steps.notes ?? []), '--no-build takes the directory as it is'] };
}

/** Runs a command. @returns its standard output */
export async function outputOf(
  copy: WorkCopy,
  command: readonly string[],
  options: RunOptions = {},
): Promise<string> {
  let output = '';
  await copy.run(command, { ...options, onOutput: (text) => (output += text) });
  return output;
}

export function commandText(command: readonly string[]): string {
  const [program, flag, line] = command;
  if (program === 'sh' && flag === '-c' && command.length === 3) return line ?? '';
  return command.map((word) => (/^[\w@./=:,-]+$/.test(word) ? word : shellWord(word))).join(' ');
}

export function commandStep(
  command: readonly string[],
  options: Pick<CommandStep, 'env' | 'hint' | 'place' | 'production'> = {},
): CommandStep {
  return { action: 'command', shown: commandText(command), command, ...options };
}

/** @throws BatonError `io` if a disk is full */
export function succeeds(command: Promise<void>): Promise<boolean> {
  return command.then(
    () => true,
    (error: unknown) => {
      if (isBatonError(error, 'invalid-argument')) return false;
      throw error;
    },
  );
}
