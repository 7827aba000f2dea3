/**
 * Has the rows of the table of project kinds (table.ts) for AWS Lambda: a handler that the key `lambda`
 * names, a custom runtime, and a handler that is found in Python code.
 *
 * A Node handler that is a directory's first module needs no row here. It is packaged as any module, and
 * plan-start.ts recognizes it by its exports.
 */
import { basename, dirname } from 'node:path';
import { stepsIfUnprepared } from '../builds/needed-steps.ts';
import { goStep } from '../builds/go-step.ts';
import { nodeSteps } from '../builds/node/node-steps.ts';
import { pythonSteps } from '../builds/python/steps.ts';
import { NO_STEPS } from '../builds/step.ts';
import { findHandler, namedHandler, type LambdaHandler } from '../formats/lambda-handler.ts';
import { pythonSources } from '../python/sources.ts';
import { program, type Finding, type Recipe, type Row, type Start } from './kind.ts';
import type { Project } from './project.ts';
import { firstModuleOf } from './servers.ts';

interface FoundHandler extends Finding {
  readonly handler: string;
}

export const namedLambda: Row<FoundHandler> = {
  kinds: ['lambda'],
  detect({ request }) {
    const handler = request.formatKeys?.lambda?.handler;
    if (handler === undefined) return undefined;
    return { kind: 'lambda', reason: 'lambda.handler names it', isDeclared: true, handler };
  },
  plan,
};

/**
 * The row for a client of Lambda's Runtime API: a Go package that a project's file names, or a `bootstrap`
 * with the key `lambda`.
 */
export const customRuntime: Row<Finding & { readonly goPackage: string | undefined }> = {
  kinds: ['lambda'],
  detect(project) {
    const { lambda, imported: { goPackage } = {} } = project.request.formatKeys ?? {};
    const isBootstrap = lambda?.event !== undefined && project.has('bootstrap') && !project.has('go.mod');
    if (goPackage === undefined && !isBootstrap) return undefined;
    const reason = goPackage === undefined ? 'there is a bootstrap' : 'its code is in Go';
    return { kind: 'lambda', reason, isDeclared: true, goPackage };
  },
  async plan(project, { goPackage }) {
    const output = { type: 'command', command: ['./bootstrap'] } as const;
    const recipe = { name: 'AWS Lambda runtime', steps: NO_STEPS, output, start: './bootstrap' };
    if (goPackage === undefined) return recipe;
    const { platform } = (await project.surroundings()).workers;
    return {
      ...recipe,
      steps: { ...NO_STEPS, build: [goStep(project.directory, goPackage, 'bootstrap', platform)] },
    };
  },
};

export const pythonLambda: Row<FoundHandler> = {
  kinds: ['lambda'],
  async detect(project) {
    const isAsked = project.request.kind === 'lambda';
    if (!isAsked && (await firstModuleOf(project)) !== undefined) return undefined;
    const found = isAsked ? project.python.anyHandler : project.python.handler;
    return found && { kind: 'lambda', reason: `${found.file} has a handler`, handler: found.name };
  },
  plan,
};

/**
 * Returns the start of a single file that is a Lambda handler. The result is undefined for any other file,
 * and for a Node handler that only its exports show.
 */
export function lambdaFileStart(shown: string, file: string, name: string | undefined): Start | undefined {
  if (name !== undefined) return lambdaStart(namedHandler(dirname(shown), dirname(file), name), undefined);
  const found = file.endsWith('.py') ? pythonSources(dirname(file), basename(file)).handler : undefined;
  return found && lambdaStart({ file, name: found.name }, undefined);
}

async function plan(project: Project, { handler }: FoundHandler): Promise<Recipe> {
  const file = findHandler(project.directory, handler)?.file;
  const isUnbuilt = file === undefined && project.mayBuild && project.script('build') !== undefined;
  let steps = NO_STEPS;
  if (isUnbuilt) steps = await nodeSteps(project);
  else if (file !== undefined)
    steps = await (file.endsWith('.py') ? pythonSteps(project) : stepsIfUnprepared(project, file));
  return { name: 'AWS Lambda handler', steps, output: { type: 'lambda', handler }, start: handler };
}

export function lambdaStart({ file, name }: LambdaHandler, environment: string | undefined): Start {
  if (!file.endsWith('.py')) return { kind: 'module', entry: file, lambda: name };
  return { ...program([environment === undefined ? 'python3' : `${environment}/bin/python`]), lambda: name };
}
