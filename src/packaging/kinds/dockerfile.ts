/** A Dockerfile is built on this machine, and deployed as a local image. */
import { imageArchive, imageStep } from '../builds/image-step.ts';
import { commandText, NO_STEPS } from '../builds/step.ts';
import { invalidPath } from '../files/source.ts';
import type { Kind, Recipe } from './kind.ts';
import type { Project } from './project.ts';

const NAMES = ['Dockerfile', 'Containerfile'];

export const askedDockerfile: Kind = (project) => {
  const { dockerfile: asked = false } = project.request;
  if (asked === false) return undefined;
  const file = (asked === true ? NAMES : [asked]).find((name) => project.has(name));
  if (file !== undefined) return recipe(project, file, `${file} is asked for`);
  throw invalidPath(
    `${project.shown}: there is no ${asked === true ? 'Dockerfile' : asked}`,
    'add one, or set the key dockerfile to its path from this directory',
  );
};

export const dockerfile: Kind = (project) => {
  const file = NAMES.find((name) => project.has(name));
  const isOtherBuild = !project.mayBuild || typeof project.request.build === 'string';
  return file === undefined || isOtherBuild ? undefined : recipe(project, file, `there is a ${file}`);
};

async function recipe(project: Project, file: string, reason: string): Promise<Recipe> {
  const { shown, request } = project;
  if (request.build === false || typeof request.build === 'string')
    throw invalidPath(
      `${shown}: ${file} cannot be deployed ${request.build === false ? 'without a build' : 'with a build command'}`,
      'remove that flag or the key build, or deploy a finished image with --image',
    );
  const step = await imageStep(project, file);
  return {
    ...{ name: 'Dockerfile', reason, steps: { ...NO_STEPS, build: [step] }, output: 'a local image' },
    start: request.command.length > 0 ? commandText(request.command) : 'the image’s command',
    result: (_built, copy) => ({ kind: 'image', archive: imageArchive(copy?.scratch ?? '') }),
  };
}
