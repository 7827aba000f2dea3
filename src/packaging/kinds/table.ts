/** The kinds of projects. A directory gets the recipe of the first kind that recognizes it. */
import { commandStep, NO_STEPS } from '../builds/step.ts';
import { foreignProjectError, openFaasHandlerError } from '../formats/foreign-files.ts';
import { invalidPath } from '../files/source.ts';
import { givenCommand, procfile } from './commands.ts';
import { askedDockerfile, dockerfile } from './dockerfile.ts';
import { bundledSite, framework } from './frameworks.ts';
import { functionsFramework } from './functions-framework.ts';
import { executable, goModule } from './compiled.ts';
import type { Kind, Recipe } from './kind.ts';
import { namedLambda, pythonLambda } from './lambda.ts';
import { firstModule, listeningServer, serverModule, startScript, unbuiltPackage } from './node.ts';
import type { Project } from './project.ts';
import { pythonApplication } from './python-application.ts';
import { builtSite, staticSite } from './site.ts';
import { cloudflareWorker } from './worker.ts';

const KINDS: readonly Kind[] = [
  askedDockerfile,
  givenCommand,
  namedLambda,
  cloudflareWorker,
  openFaasHandler,
  framework,
  bundledSite,
  functionsFramework,
  firstModule,
  goModule,
  procfile,
  pythonLambda,
  pythonApplication,
  startScript,
  listeningServer,
  executable,
  serverModule,
  dockerfile,
  staticSite,
  unbuiltPackage((built) => recipeOf(built)),
];

/** @throws BatonError `invalid-argument`: nothing to run, or the project cannot be deployed as it is */
export async function recipeOf(project: Project): Promise<Recipe> {
  const { build } = project.request;
  const recipe = (await recognize(project)) ?? unknown(project);
  if (build === false) return { ...recipe, steps: NO_STEPS };
  if (typeof build !== 'string') return recipe;
  return { ...recipe, steps: { ...recipe.steps, build: [commandStep(['sh', '-c', build])] } };
}

async function openFaasHandler({ shown }: Project): Promise<undefined> {
  const error = await openFaasHandlerError(shown);
  if (error !== undefined) throw error;
}

async function recognize(project: Project): Promise<Recipe | undefined> {
  for (const kind of KINDS) {
    const recipe = await kind(project);
    if (recipe !== undefined) return recipe;
  }
  return undefined;
}

/** A build command of the user's own may create something that a kind recognizes. */
function unknown(project: Project): Recipe {
  if (typeof project.request.build !== 'string')
    throw foreignProjectError(project.shown) ?? nothingToRun(project);
  return {
    ...{ name: 'custom build', reason: 'a build command is given', steps: NO_STEPS },
    start: 'detected after the build',
    async result(built) {
      const recipe = await recognize(built);
      const site = recipe === undefined || recipe.name === 'static site' ? builtSite(built) : undefined;
      return site ?? (recipe ?? unknown(built)).result(built, undefined);
    },
  };
}

function nothingToRun(project: Project): Error {
  const { shown, manifest } = project;
  if (typeof manifest.main === 'string' && manifest.main !== '')
    return invalidPath(
      `${shown}: "main" in package.json names ${JSON.stringify(manifest.main)}, which does not exist`,
      'correct it, or add an index.js',
    );
  const hints = [
    ['Dockerfile', 'its Dockerfile needs a build; remove --no-build or the key build'],
    ['go.mod', 'build it first, in that directory: go build'],
    [
      'Cargo.toml',
      `add --build-command 'CARGO_TARGET_DIR=../target cargo install --path . --root . && mv bin/* .'`,
    ],
  ] as const;
  return invalidPath(
    `${shown}: nothing to run in this directory`,
    hints.find(([file]) => project.has(file))?.[1] ??
      'add an index.ts, index.js or main.py, a "start" script, a Procfile or a Dockerfile, or give the start command after "--"',
  );
}
