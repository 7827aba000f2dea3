/** Handlers of AWS Lambda. One in Node that is a directory's first module needs no row: ../formats/plan-start.ts recognizes it by its exports. */
import { basename, dirname } from 'node:path';
import { stepsIfUnprepared } from '../builds/needed-steps.ts';
import { nodeSteps } from '../builds/node-steps.ts';
import { pythonSteps } from '../builds/python-steps.ts';
import { NO_STEPS } from '../builds/step.ts';
import { findHandler, namedHandler, pythonHandler, type LambdaHandler } from '../formats/lambda-handler.ts';
import { pythonEnvironment, pythonRun } from '../python/python.ts';
import { program, type Kind, type Recipe, type Start } from './kind.ts';
import { firstFileOf } from './node.ts';
import type { Project } from './project.ts';

export const namedLambda: Kind = (project) => {
  const name = project.request.formatKeys?.lambda?.handler;
  return name === undefined ? undefined : recipeOf(project, name, 'lambda.handler names it');
};

export const pythonLambda: Kind = (project) => {
  const found = firstFileOf(project) === undefined ? unservedHandler(project.directory) : undefined;
  return found && recipeOf(project, found.name, `${basename(found.file)} has a handler`);
};

/** The start of a single file. Undefined: it is no Lambda handler, or one that its exports show. */
export function lambdaFileStart(shown: string, file: string, name: string | undefined): Start | undefined {
  if (name !== undefined) return startOf(namedHandler(dirname(shown), dirname(file), name), undefined);
  const found = file.endsWith('.py') ? unservedHandler(dirname(file), basename(file)) : undefined;
  return found && startOf(found, undefined);
}

/** An application that also has a server of its own, such as FastAPI with Mangum, runs with that. */
function unservedHandler(directory: string, only?: string): LambdaHandler | undefined {
  const run = pythonRun(directory, only, () => true);
  const isUnserved = run === undefined || (run.isScript === true && run.readsPort !== true);
  return isUnserved ? pythonHandler(directory, only) : undefined;
}

async function recipeOf(project: Project, name: string, reason: string): Promise<Recipe> {
  const file = findHandler(project.directory, name)?.file;
  const isUnbuilt = file === undefined && project.mayBuild && project.script('build') !== undefined;
  let steps = NO_STEPS;
  if (isUnbuilt) steps = await nodeSteps(project);
  else if (file !== undefined)
    steps = await (file.endsWith('.py') ? pythonSteps(project) : stepsIfUnprepared(project, file));
  return {
    ...{ name: 'AWS Lambda handler', reason, steps, start: name },
    result: ({ shown, directory }) =>
      startOf(namedHandler(shown, directory, name), pythonEnvironment(directory)),
  };
}

function startOf({ file, name }: LambdaHandler, environment: string | undefined): Start {
  if (!file.endsWith('.py')) return { kind: 'module', entry: file, lambda: name };
  return { ...program([environment === undefined ? 'python3' : `${environment}/bin/python`]), lambda: name };
}
