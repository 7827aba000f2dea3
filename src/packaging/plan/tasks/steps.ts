/**
 * Adds the build steps that only a function's tasks need: the installation of their packages, and the
 * compilation of their Go programs. Tasks are the release command, which runs during a deployment, and
 * background processes. table.ts passes each project's recipe, which has the steps for the code that serves
 * requests, through this file.
 */
import { denoImportSteps } from '../steps/deno-steps.ts';
import { goStep, hasSteps, joinedSteps, NO_STEPS, type Step, type Steps } from '../steps/step.ts';
import { stepsForCommand } from '../steps/needed-steps.ts';
import { staleGoProgram } from '../steps/stale-output.ts';
import type { Recipe } from '../kinds/kind.ts';
import { otherLanguageSteps } from '../kinds/other-languages.ts';
import type { Project } from '../../recognize/project.ts';
import { withoutPythonManager } from '../commands/start-command.ts';
import { withGoPrograms, type GoProgram } from './go-programs.ts';
import { withScripts } from '../../recognize/scripts/calls.ts';

/**
 * Returns the recipe that `plan` gives, with the steps of the tasks added. A build runs in a copy of the
 * project, which lacks the packages that are installed in the project itself. So as soon as any command needs
 * a step, every command gets the steps that it would need in a fresh clone.
 */
export async function withTaskSteps(
  project: Project,
  plan: (project: Project) => Recipe | Promise<Recipe>,
): Promise<Recipe> {
  const recipe = await plan(project);
  // An image's build installs the programs of all its commands.
  if (recipe.output.type === 'image' || !project.mayBuild) return recipe;
  if (!hasSteps(recipe.steps) && !hasSteps(await addSteps(project, NO_STEPS))) return recipe;
  const built = project.with({ build: project.request.build ?? true });
  const complete = hasSteps(recipe.steps) ? recipe : await plan(built);
  return { ...complete, steps: await addSteps(built, complete.steps) };
}

/**
 * Adds the steps of each task to `ofWeb`, the steps of the code that serves requests. Work that is already
 * planned is not added again.
 */
async function addSteps(project: Project, ofWeb: Steps): Promise<Steps> {
  let steps = ofWeb;
  for (const written of Object.values(project.tasks.commands)) {
    const { programs } = withGoPrograms(project, written);
    const own = await (programs.length > 0 ? goSteps(project, programs) : packageSteps(project, written));
    steps = withNewWork(withNewWork(steps, own), denoImportSteps(project, written));
  }
  return steps;
}

function withNewWork(steps: Steps, own: Steps): Steps {
  const known = [...steps.install, ...steps.build];
  const isNew = (step: Step): boolean => !known.some((other) => isSameWork(step, other));
  const added = { ...own, build: own.build.filter(isNew) };
  return hasSteps(added) && own.install.every(isNew) ? joinedSteps([steps, added]) : steps;
}

function isSameWork(step: Step, other: Step): boolean {
  if (step.action === 'go' && other.action === 'go')
    return step.file.replace('./', '') === other.file.replace('./', '');
  return step.shown === other.shown;
}

async function goSteps(project: Project, programs: readonly GoProgram[]): Promise<Steps> {
  const { directory, isBuildAsked } = project;
  const needed = programs.filter(
    ({ file }) => isBuildAsked || !project.has(file) || project.rebuildsFor(staleGoProgram(directory, file)),
  );
  if (needed.length === 0) return NO_STEPS;
  const { platform } = (await project.surroundings()).workers;
  return { ...NO_STEPS, build: needed.map(({ source, file }) => goStep(directory, source, file, platform)) };
}

async function packageSteps(project: Project, written: string): Promise<Steps> {
  const line = withScripts(project, withoutPythonManager(written));
  return otherLanguageSteps(project, written) ?? stepsForCommand(project, line);
}
