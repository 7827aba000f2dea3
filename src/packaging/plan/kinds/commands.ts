/**
 * Handles projects whose start command is given: on the command line, or in a Procfile. These are two rows of
 * the table of project kinds (table.ts). A row's `detect` recognizes a directory, and its `plan` returns a
 * recipe: the steps that install and build, and how the result starts. Here the steps follow from the
 * programs that the command runs.
 */
import { stepsForCommand, stepsForLine } from '../steps/needed-steps.ts';
import { commandText } from '../../../lib/text.ts';
import { hasSteps, type Steps } from '../steps/step.ts';
import { withoutPythonManager } from '../commands/start-command.ts';
import { pythonEnvironment } from '../../recognize/python/virtual-environment.ts';
import type { Finding, Recipe, Row } from './kind.ts';
import { otherLanguageSteps } from './other-languages.ts';
import type { Project } from '../../recognize/project.ts';
import { procfileLine } from '../../recognize/procfile.ts';
import { withoutNodeManager } from '../tasks/lines.ts';
import { skipsHooks, soleManagerCall } from '../../recognize/scripts/names.ts';

/** The row for a command that follows `--` on the command line, or is set in baton.yaml. */
export const givenCommand: Row = {
  kinds: ['program'],
  detect: ({ request }) =>
    request.command.length === 0
      ? undefined
      : { kind: 'program', reason: 'a command is given', isDeclared: true },
  async plan(project) {
    const written = project.request.command;
    const direct = wordsWithoutPythonManager(written);
    const line = commandText(direct);
    const steps = otherLanguageSteps(project, line) ?? (await stepsForCommand(project, line));
    const command = hasEnvironment(project, steps) ? direct : written;
    return {
      name: 'program',
      steps,
      output: { type: 'given-command', command },
      start: commandText(command),
    };
  },
};

/** Removes `uv run`, `poetry run` and `pipenv run` from a command's words, since workers lack those tools. */
function wordsWithoutPythonManager(command: readonly string[]): readonly string[] {
  // No argument has a NUL, so it can stand for the spaces inside one.
  const line = command.map((word) => word.replaceAll(' ', '\0')).join(' ');
  return withoutPythonManager(line)
    .split(' ')
    .map((word) => word.replaceAll('\0', ' '));
}

/**
 * Whether the artifact will have the project's installed packages, so that a command needs no `uv run` or the
 * like.
 */
function hasEnvironment({ directory }: Project, steps: Steps): boolean {
  return hasSteps(steps) || pythonEnvironment(directory) !== undefined;
}

/** The row for a Procfile with a web process. */
export const procfile: Row<Finding & { readonly line: string }> = {
  kinds: ['procfile'],
  detect({ directory }) {
    const line = procfileLine(directory);
    if (line === undefined) return undefined;
    return { kind: 'procfile', reason: 'the Procfile has a web process', isDeclared: true, line };
  },
  plan: (project, { line }) => procfileRecipe(project, line),
};

/**
 * Returns the recipe for a Procfile's web process.
 * @param written the command of that process
 */
export async function procfileRecipe(project: Project, written: string): Promise<Recipe> {
  // A line that only runs a script of package.json, such as `yarn start`, is replaced by that script's text,
  // so that workers need no package manager. In two cases the text alone would not do, and `npm run` is used
  // instead: the script has a `pre` script that must run first, or it reads the `npm_` variables that npm
  // sets.
  const { manager = '', name = '' } = soleManagerCall(written) ?? {};
  const hasHook = project.script(`pre${name}`) !== undefined && !skipsHooks(project, manager);
  const script = hasHook || project.script(name)?.includes('npm_') ? `npm run ${name}` : project.script(name);
  const command = withoutPythonManager(written);
  const steps = await (script === undefined
    ? (otherLanguageSteps(project, written) ?? stepsForCommand(project, command))
    : stepsForLine(project, script));
  const own = hasEnvironment(project, steps) ? command : written;
  // Without a build, a line that needs only npm stays as it is written.
  const runsAsWritten = !hasSteps(steps) && !/\b(?:yarn|pnpm|bun)\b/.test(own);
  const line = runsAsWritten ? own : (script ?? withoutNodeManager(project, own));
  // `uses` lists the declarations that this recipe follows, so that they are not reported as unused
  // (unused.ts).
  const uses = ['process web', `script ${name}`];
  // `isOfProcfile` makes the line run in bash if it may need that, as it would on Heroku. It is false for a
  // script of package.json.
  return {
    name: 'program',
    steps,
    output: { type: 'shell', line, isOfProcfile: script === undefined },
    start: line,
    uses,
  };
}
