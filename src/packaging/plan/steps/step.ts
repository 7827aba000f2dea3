/**
 * Defines the steps of a build. The plan of a project (kind.ts) has `Steps`: some that install packages,
 * which can be reused, and some that build. A step is plain data, and run-step.ts carries it out in the work
 * copy, a copy of the project's sources in the build cache.
 */
import { commandText, shellWord } from '../../../lib/text.ts';
import type { Requirements } from '../../recognize/python/requirements.ts';
import { OWN_PLATFORM } from '../../../os/machine.ts';
import type { RunOptions } from '../../common/commands/work-copy.ts';

/** A program that a build needs, such as a package manager. tools.ts provides it. */
export interface Tool {
  readonly program: string;
  readonly registry: 'npm' | 'pypi';
  /** The packages to install, as the registry's client takes them, such as `pnpm@10` or `uv>=0.9`. */
  readonly packages: readonly string[];
  /**
   * A range in npm's syntax. The program on this machine's PATH is used if its version is in it, and without
   * a range never.
   */
  readonly own?: string;
}

interface Shown {
  /** The step's text in the plan. */
  readonly shown: string;
}

/** A command that prints the directories of the packages for production, or one that installs only those. */
export type ProductionQuery = { readonly list: readonly string[] } | { readonly install: readonly string[] };

export interface CommandStep extends Shown, Pick<RunOptions, 'env' | 'hint'> {
  readonly action: 'command';
  readonly command: readonly string[];
  /** The working directory, as a path from `Steps.root`. The default is the function's directory. */
  readonly place?: string;
  /**
   * This is set if the command installs Node packages. It gives the way to find out which of them are for
   * production (production-packages.ts).
   */
  readonly production?: ProductionQuery;
}

/**
 * A step that adds the platform-specific optional Node packages for workers of another platform
 * (foreign-packages.ts).
 */
export interface ForeignPackagesStep extends Shown {
  readonly action: 'foreign-packages';
  readonly platform: string;
}

/** The interpreter that packages are installed for. */
export interface PythonTarget {
  readonly version: string;
  readonly platform: string;
  /** The hint of the error if the installation fails. */
  readonly hint: string;
}

/**
 * A step that installs a Python project's dependencies into `.venv`. `source` is the file that lists them.
 */
export interface PythonPackagesStep extends Shown, Pick<Requirements, 'source'> {
  readonly action: 'python-packages';
  /** The tool that installs the dependencies, or undefined if the environment gets none. */
  readonly manager: Requirements['manager'] | undefined;
  /** The absolute path of the project, if its own package is installed too (python/own-package.ts). */
  readonly project?: string | undefined;
  readonly target: PythonTarget;
  /** Whether some packages are built from local files. */
  readonly hasLocals: boolean;
  /**
   * Whether the target is the workers' `python3`, or this machine's if the packages are for a build command.
   */
  readonly isUsual: boolean;
  /** Whether the environment does not see the packages of the machine. */
  readonly isIsolated: boolean;
}

/** A step that adds servers which the project does not list, such as gunicorn, to its `.venv`. */
export interface PythonServersStep extends Shown {
  readonly action: 'python-servers';
  readonly target: PythonTarget;
  readonly packages: readonly string[];
}

/** A step that runs Django's `collectstatic` (django.ts). */
export interface CollectStaticStep extends Shown {
  readonly action: 'collect-static';
  /** The path of manage.py from the function's directory. */
  readonly manage: string;
  /** The names of the secrets that the build does not get. */
  readonly secrets: readonly string[];
}

/** A step that compiles a Go program for the workers' platform (go-step.ts). */
export interface GoStep extends Shown {
  readonly action: 'go';
  /** The absolute path of the project. */
  readonly directory: string;
  /** The main package that is compiled. */
  readonly source: string;
  /** The compiled program's path from the function's directory in the work copy. */
  readonly file: string;
  readonly platform: string;
}

/** A step that builds a container image from a Dockerfile (image-step.ts). */
export interface ImageStep extends Shown {
  readonly action: 'image';
  /** The builder and its arguments, without the tag and the context. */
  readonly command: readonly string[];
}

/** One step of a build. */
export type Step =
  | CommandStep
  | ForeignPackagesStep
  | PythonPackagesStep
  | PythonServersStep
  | CollectStaticStep
  | GoStep
  | ImageStep;

export interface Steps {
  /**
   * The steps that install packages. They run again only if the last installation cannot be reused
   * (installation.ts).
   */
  readonly install: readonly Step[];
  /**
   * The absolute paths of the files that the installation depends on, such as manifests and lock files. They
   * need not exist.
   */
  readonly inputs: readonly string[];
  /** The installation's scripts that may read any source. They run again if the installation is reused. */
  readonly hooks?: readonly Step[];
  /** The absolute paths of the packages that have such scripts. */
  readonly hooked?: readonly string[];
  /** The steps that build the project, after the installation. */
  readonly build: readonly Step[];
  /**
   * The Node package manager, such as pnpm. It is put on the PATH of the commands, so that the scripts which
   * they run find it too.
   */
  readonly manager?: Tool | undefined;
  /** The directory that is copied, if it is above the function's: the root of a workspace. */
  readonly root?: string;
  /** The absolute paths of further sources, outside that directory. */
  readonly outside?: readonly string[];
  /** The absolute paths of files that are not copied. */
  readonly withheld?: readonly string[];
  /**
   * The absolute paths of directories that may be either the earlier site or an input of the build
   * (earlier-site.ts). They are copied only if the build does not write them.
   */
  readonly doubtful?: readonly string[];
  /**
   * The paths, from the function's directory, that are not removed between builds. They are compiler caches,
   * which stay correct although the output of the earlier build is removed.
   */
  readonly caches?: readonly string[];
  /** The notes that the plan shows. */
  readonly notes?: readonly string[];
}

export const NO_STEPS: Steps = { install: [], inputs: [], build: [] };

export function hasSteps({ install, build }: Steps): boolean {
  return install.length + build.length > 0;
}

/** Whether a step installs Python dependencies. It is false for an environment without any. */
export function installsPythonPackages(step: Step): boolean {
  return step.action === 'python-packages' && step.manager !== undefined;
}

/**
 * Combines several sets of steps into one. A step that only creates a Python environment is dropped if
 * another one installs Python dependencies. The root is the highest of their roots.
 */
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

/**
 * Adds to the steps' notes why the project's own installation or output is not used.
 * @param reason undefined if the project has none
 */
export function withReason(reason: string | undefined, steps: Steps): Steps {
  return reason === undefined
    ? steps
    : { ...steps, notes: [reason, ...(steps.notes ?? []), '--no-build takes the directory as it is'] };
}

export function commandStep(
  command: readonly string[],
  options: Pick<CommandStep, 'env' | 'hint' | 'place' | 'production'> = {},
): CommandStep {
  return { action: 'command', shown: commandText(command), command, ...options };
}

/**
 * Creates the step that compiles a Go program.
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

/**
 * Creates the step that runs Django's `collectstatic`.
 * @param manage the relative path of manage.py
 * @param secrets the names of the function's secrets that the build does not get
 */
export function collectStaticStep(manage: string, secrets: readonly string[]): Step {
  return { action: 'collect-static', shown: `python ${shellWord(manage)} collectstatic`, manage, secrets };
}

/**
 * Creates the step that adds the workers' variants of packages. Packages such as sharp have an optional
 * dependency for each platform
 * (https://docs.npmjs.com/cli/configuring-npm/package-json#optionaldependencies). The workers' ones are added
 * beside this machine's, which the build needs.
 */
export function foreignPackagesStep(platform: string): Step {
  return { action: 'foreign-packages', shown: `add the optional packages for ${platform}`, platform };
}
