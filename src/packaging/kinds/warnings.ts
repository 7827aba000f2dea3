/** Warns of a deployment that passes its trial, although a part of the project does not run. */
import type { ProjectPlan } from './kind.ts';
import type { KindName } from './names.ts';
import { workspaceHint } from './node.ts';
import type { Project } from './project.ts';
import { unusedBy } from './unused.ts';

const MIGRATES = /^(?:\w+:)?migrat(?:e|ions?)(?::(?:deploy|latest|run|up))?$/;
const PYTHON_COMMANDS = [
  ['manage.py', 'python manage.py migrate'],
  ['alembic.ini', 'alembic upgrade head'],
] as const;

/** @param kind of the result, which only a build may show */
export function projectWarnings(
  project: Project,
  plan: ProjectPlan,
  kind: KindName | undefined,
): readonly string[] {
  return kind === 'site' ? workspaceWarnings(project, plan) : migrationWarnings(project, plan);
}

/** The build of a workspace may leave the pages of any member, such as its documentation. */
function workspaceWarnings(project: Project, { output }: ProjectPlan): readonly string[] {
  const isGuess = output.type === 'built-package' && project.request.kind === undefined;
  const hint = isGuess ? workspaceHint(project) : undefined;
  return hint === undefined ? [] : [`warning: only static files from the build are deployed; ${hint}`];
}

/** Only for a new function. A Procfile's author has chosen the commands that run. */
function migrationWarnings(project: Project, plan: ProjectPlan): readonly string[] {
  if (project.request.deployed !== undefined || project.has('Procfile')) return [];
  const command = migrationCommand(project, plan);
  if (command === undefined) return [];
  return [`warning: baton does not migrate the database; if it lacks its tables, run: ${command}`];
}

function migrationCommand(project: Project, plan: ProjectPlan): string | undefined {
  if (plan.output.type === 'python') return PYTHON_COMMANDS.find(([file]) => project.has(file))?.[1];
  const script = unusedBy(project, plan).find(
    ({ file, name }) => file === 'package.json' && MIGRATES.test(name),
  );
  return script && `npm run ${script.name}`;
}
