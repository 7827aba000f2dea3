/** Node projects without a framework that builds them: handlers, servers and start scripts. */
import { realpathSync } from 'node:fs';
import { dirname, extname, join, relative } from 'node:path';
import { stepsForLine, stepsIfUnprepared } from '../builds/needed-steps.ts';
import { hasNodePackages, nodeSteps } from '../builds/node-steps.ts';
import { hasSteps, NO_STEPS, type Steps } from '../builds/step.ts';
import { findPackage } from '../node/installed-packages.ts';
import { LISTEN_ON_PORT, listeningModule, selfListening } from '../node/listening-module.ts';
import { exportOf, mainOf, MODULE_EXTENSIONS } from '../node/manifest.ts';
import { ModuleSyntax } from '../node/module-syntax.ts';
import { statOf } from '../files/source.ts';
import { fileCommand, isModuleFile, isRunnable, shell } from '../programs/start-command.ts';
import { program, type Kind, type Recipe } from './kind.ts';
import type { Project } from './project.ts';
import { builtSite, siteInPlace, siteRecipe } from './site.ts';

/** Modules that a directory may begin with, in order of preference. */
const FIRST_MODULES = ['index', 'main', 'handler', 'src/index', 'src/main'];
/** Modules that mostly listen by themselves. */
const SERVERS = ['server', 'app', 'src/server', 'src/app'];

/** The file that package.json or a usual name makes the directory's first. */
export function firstFileOf(project: Project): string | undefined {
  const { directory, manifest } = project;
  return mainOf(directory, manifest) ?? moduleNamed(project, FIRST_MODULES) ?? exportOf(directory, manifest);
}

/** Whether a module of a usual name listens on a port. */
export function hasListeningModule(project: Project): boolean {
  const modules = [firstFileOf(project), moduleNamed(project, SERVERS)];
  return modules.some((file) => file !== undefined && listeningModule(file) !== undefined);
}

export const firstModule: Kind = async (project) => {
  const first = firstFileOf(project);
  if (first === undefined) return undefined;
  const name = relative(project.directory, first);
  if (!isModuleFile(first)) {
    const result = (): ReturnType<typeof program> => program(fileCommand(name));
    return { name: 'program', reason: `package.json names ${name}`, steps: NO_STEPS, start: name, result };
  }
  const isServer = (await selfListening(first)) !== undefined;
  if (isServer && /\.[cm]?js$/.test(first) && hasOwnPackages(project)) return undefined;
  const site = siteRecipe(project, first);
  if (site !== undefined) return site;
  const steps = await stepsIfUnprepared(project, first);
  // The project's own compiler knows its options, and its own script how the result is started.
  const isCompiled = isServer && steps.build.length > 0;
  const hasCommand = startLineOf(project) !== undefined || project.has('Procfile');
  const isLoadedByOthers =
    hasCommand && !isServer && (await ModuleSyntax.of(first))?.mayExportHandler === false;
  return (isCompiled && hasCommand) || isLoadedByOthers ? undefined : moduleRecipe(name, steps);
};

export const startScript: Kind = async (project) => {
  const line = startLineOf(project);
  if (line === undefined) return undefined;
  const steps = await stepsForLine(project, line);
  if (!hasSteps(steps) && !isRunnable(project.directory, line)) return undefined;
  // NestJS's start script compiles the project again.
  const chosen = (steps.build.length > 0 ? project.script('start:prod') : undefined) ?? line;
  return {
    ...{ name: 'Node application', reason: 'package.json has a start script', steps, start: chosen },
    result(built, copy) {
      // With its extension, a module that has a fixed port gets $PORT.
      const isShort =
        copy !== undefined && /^node [\w/-]+$/.test(chosen) && built.has(`${chosen.slice(5)}.js`);
      return program(shell(built.directory, isShort ? `${chosen}.js` : chosen));
    },
  };
};

export const listeningServer: Kind = async (project) => {
  const server = firstFileOf(project) ?? moduleNamed(project, SERVERS);
  const listening = server === undefined ? undefined : await selfListening(server);
  if (server === undefined || listening === undefined) return undefined;
  const name = relative(project.directory, server);
  const steps = await stepsIfUnprepared(project, server);
  if (hasSteps(steps) && extname(name).includes('t')) return moduleRecipe(name, steps);
  return {
    ...{ name: 'Node application', reason: `${name} listens on a port`, steps, start: `node ${name}` },
    result: () => program(['node', ...(listening.readsPort ? [] : LISTEN_ON_PORT), name]),
  };
};

export const serverModule: Kind = async (project) => {
  const server = firstFileOf(project) ?? moduleNamed(project, SERVERS);
  if (server === undefined) return undefined;
  return (
    siteRecipe(project, server) ??
    moduleRecipe(relative(project.directory, server), await stepsIfUnprepared(project, server))
  );
};

/** A package whose first module is the output of its build. @param recipeOf recognizes the built directory */
export function unbuiltPackage(recipeOf: (built: Project) => Promise<Recipe>): Kind {
  return async (project) => {
    if (!project.mayBuild || project.script('build') === undefined) return undefined;
    return {
      ...{ name: 'Node package', reason: 'package.json has a build script', steps: await nodeSteps(project) },
      start: 'detected after the build',
      async result(built) {
        const first = firstFileOf(built);
        const site = hasListeningModule(built)
          ? undefined
          : ((first === undefined ? builtSite(built) : undefined) ?? siteInPlace(built, first));
        return site ?? (await recipeOf(built)).result(built, undefined);
      },
    };
  };
}

function moduleRecipe(name: string, steps: Steps): Recipe {
  return {
    ...{ name: 'module', reason: `${name} is the first module`, steps },
    ...{ output: `${name}, bundled with its imports`, start: 'the handler or server in it' },
    result: (built) => ({ kind: 'module', entry: join(built.directory, name) }),
  };
}

/** Undefined if its program is neither there nor about to be installed, as in a build without development tools. */
function startLineOf(project: Project): string | undefined {
  const line = project.script('start');
  const willInstall = project.isBuildAsked || (project.mayBuild && !hasNodePackages(project));
  return line !== undefined && (willInstall || isRunnable(project.directory, line)) ? line : undefined;
}

function moduleNamed({ directory }: Project, names: readonly string[]): string | undefined {
  return names
    .flatMap((name) => MODULE_EXTENSIONS.map((extension) => join(directory, name + extension)))
    .find((file) => statOf(file)?.isFile() === true);
}

/** Those that lie above, as in a workspace, do not come along with the directory, but only in a bundle. */
function hasOwnPackages({ directory }: Project): boolean {
  const nearest = findPackage('.', directory);
  return nearest === undefined || dirname(nearest) === realpathSync(directory);
}
