/**
 * Warns of a deployment whose function starts, although a part of the project does not run as intended:
 * WebSockets, a background process, a member of a workspace, or the migration of a database. package-path.ts
 * adds these warnings to its result.
 */
import { namesOf, requirementsOf } from '../recognize/python/requirements.ts';
import { djangoProject } from '../recognize/application/django-project.ts';
import type { ProjectPlan } from '../plan/kinds/kind.ts';
import type { KindName } from '../request.ts';
import { workspaceHint } from '../plan/kinds/node.ts';
import type { Project } from '../recognize/project.ts';
import { unusedBy } from './unused.ts';
import { procfileLine } from '../recognize/procfile.ts';
import { withScripts } from '../recognize/scripts/calls.ts';

const MIGRATES = /^(?:\w+:)?migrat(?:e|ions?)(?::(?:deploy|latest|run|up))?$/;

/**
 * Returns the warnings about a packaged project.
 * @param kind the kind of the result, which only a build may show
 */
export function projectWarnings(
  project: Project,
  plan: ProjectPlan,
  kind: KindName | undefined,
): readonly string[] {
  return [
    ...socketWarnings(project, plan),
    ...doubleWarnings(project, plan),
    ...(kind === 'site' ? workspaceWarnings(project, plan) : []),
  ];
}

/**
 * Warns of a file that runs both as a background process and as the web server. If the Procfile has no web
 * process, baton guesses the server, and often finds the program of a background process.
 */
function doubleWarnings(project: Project, { output, start }: ProjectPlan): readonly string[] {
  if (procfileLine(project.directory) !== undefined || project.request.tasks?.web !== undefined) return [];
  const file = output.type === 'module' ? output.file : (start.split(' ').at(-1) ?? '');
  const { commands, fromProcfile } = project.tasks;
  const name = fromProcfile.find(
    (one) =>
      one !== 'release' &&
      withScripts(project, commands[one] ?? '')
        .split(' ')
        .includes(file),
  );
  if (name === undefined || !project.has(file)) return [];
  return [
    `warning: ${file} runs as the process ${name} and as the web server; if it serves no requests, add --no-web`,
  ];
}

/**
 * Warns of Django Channels under the gunicorn that baton chose. The pages of such an application work, but
 * its sockets do not.
 */
function socketWarnings(project: Project, { output }: ProjectPlan): readonly string[] {
  const entry = output.type === 'python' ? (project.python.bare ?? project.python.entry) : undefined;
  if (entry?.type !== 'wsgi') return [];
  const requirements = requirementsOf(project.directory);
  const asgi = entry.file.replace(/wsgi\.py$/, 'asgi.py');
  if (
    requirements === undefined ||
    !namesOf(requirements).includes('channels') ||
    asgi === entry.file ||
    !project.has(asgi)
  )
    return [];
  const application = `${entry.module.replace(/wsgi$/, 'asgi')}:application`;
  return [
    `warning: gunicorn does not serve the WebSockets of Django Channels; give an ASGI server for ${application} after "--", or in a Procfile`,
  ];
}

/**
 * Warns of a workspace's root that was deployed as a site. Its build may leave the pages of any member, such
 * as its documentation.
 */
function workspaceWarnings(project: Project, { output }: ProjectPlan): readonly string[] {
  const isGuess = output.type === 'built-package' && project.request.kind === undefined;
  const hint = isGuess ? workspaceHint(project) : undefined;
  return hint === undefined ? [] : [`warning: only static files from the build are deployed; ${hint}`];
}

/**
 * Returns a hint if the project has migrations, and no release command, which would run them during each
 * deployment. Only a new function without a Procfile gets the hint, because a Procfile's author has chosen
 * the commands that run.
 */
export function migrationHint(project: Project, plan: ProjectPlan): string | undefined {
  const hasRelease = project.tasks.commands['release'] !== undefined;
  if (project.request.deployed !== undefined || project.has('Procfile') || hasRelease) return undefined;
  const command = migrationCommand(project, plan);
  return (
    command &&
    `warning: nothing migrates the database; to do that at each deployment, add --release '${command}'`
  );
}

function migrationCommand(project: Project, plan: ProjectPlan): string | undefined {
  if (plan.output.type === 'python') {
    const django = djangoProject(project.directory);
    if (django !== undefined) return `python ${django.manage} migrate`;
    return project.has('alembic.ini') ? 'alembic upgrade head' : undefined;
  }
  const script = unusedBy(project, plan).find(
    ({ file, name }) => file === 'package.json' && MIGRATES.test(name),
  );
  return script && `npm run ${script.name}`;
}
