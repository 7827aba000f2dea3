/** Projects whose start command is given: on the command line, or in a Procfile. */
import { pythonSteps } from '../builds/python-steps.ts';
import { commandText, hasSteps, NO_STEPS, type Steps } from '../builds/step.ts';
import {
  inEnvironment,
  isRunnable,
  procfileLine,
  procfileProcesses,
  shell,
  withInstalledPrograms,
} from '../programs/start-command.ts';
import { program, type Kind } from './kind.ts';
import { stepsForLine } from './node.ts';
import type { Project } from './project.ts';

const RUNS_NODE = /\b(?:node|npm|npx|yarn|pnpm|tsx)\b/;

export const givenCommand: Kind = async (project) => {
  const { command } = project.request;
  if (command.length === 0) return undefined;
  const line = commandText(command);
  return {
    ...{ name: 'program', reason: 'a command is given', steps: await stepsOf(project, line), start: line },
    result: ({ directory }, copy) => {
      const argv = inEnvironment(directory, command);
      return program(copy === undefined ? argv : withInstalledPrograms(directory, argv));
    },
  };
};

export const procfile: Kind = async (project) => {
  const written = procfileLine(project.directory);
  if (written === undefined) return undefined;
  // Workers need no package manager to run a script.
  const [, name = ''] = /^(?:yarn|pnpm|bun|npm)(?: run)? ([\w:-]+)$/.exec(written) ?? [];
  const script = project.script(`pre${name}`) === undefined ? project.script(name) : `npm run ${name}`;
  const steps = await (script === undefined ? stepsOf(project, written) : stepsForLine(project, script));
  const line = (hasSteps(steps) ? script : undefined) ?? written;
  const others = procfileProcesses(project.directory).filter((one) => one !== 'web');
  const notices =
    others.length === 0 ? [] : [`warning: only the Procfile’s web process runs, not ${others.join(', ')}`];
  return {
    ...{ name: 'program', reason: 'the Procfile has a web process', start: line, steps },
    result: (built) => ({ ...program(shell(built.directory, line)), notices }),
  };
};

/** A command that runs a file of the project, such as ./serve, needs no packages unless a build is asked for. */
async function stepsOf(project: Project, line: string): Promise<Steps> {
  if (RUNS_NODE.test(line)) return stepsForLine(project, line);
  if (!project.isBuildAsked && /^\S*\/\S*(?<!\.sh|\.py)(?: |$)/.test(line)) return NO_STEPS;
  const python = await pythonSteps(project, { line });
  if (hasSteps(python)) return python;
  const isOfPython = project.has('requirements.txt') || project.has('pyproject.toml');
  const needsNothing = isOfPython || isRunnable(project.directory, line);
  return needsNothing && !project.isBuildAsked ? NO_STEPS : stepsForLine(project, line);
}
