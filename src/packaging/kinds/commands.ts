/** Projects whose start command is given: on the command line, or in a Procfile. */
import { stepsForCommand, stepsForLine } from '../builds/needed-steps.ts';
import { commandText, hasSteps } from '../builds/step.ts';
import {
  inEnvironment,
  procfileLine,
  procfileProcesses,
  shell,
  withInstalledPrograms,
} from '../programs/start-command.ts';
import { program, type Kind } from './kind.ts';

export const givenCommand: Kind = async (project) => {
  const { command } = project.request;
  if (command.length === 0) return undefined;
  const line = commandText(command);
  return {
    ...{
      name: 'program',
      reason: 'a command is given',
      steps: await stepsForCommand(project, line),
      start: line,
    },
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
  const steps = await (script === undefined
    ? stepsForCommand(project, written)
    : stepsForLine(project, script));
  const line = (hasSteps(steps) ? script : undefined) ?? written;
  const others = procfileProcesses(project.directory).filter((one) => one !== 'web');
  const notices =
    others.length === 0 ? [] : [`warning: only the Procfile’s web process runs, not ${others.join(', ')}`];
  return {
    ...{ name: 'program', reason: 'the Procfile has a web process', start: line, steps },
    result: (built) => ({ ...program(shell(built.directory, line)), notices }),
  };
};
