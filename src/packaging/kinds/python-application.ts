/** Flask, FastAPI, Django and plain Python scripts. */
import { djangoCommand } from '../builds/django.ts';
import { pythonSteps } from '../builds/python-steps.ts';
import { pythonRun, pythonStart } from '../python/python.ts';
import { program, type Kind } from './kind.ts';
import { firstFileOf } from './node.ts';

export const pythonApplication: Kind = async (project) => {
  // As it would run with gunicorn, which a build installs.
  const run = pythonRun(project.directory, undefined, () => true);
  if (run === undefined || firstFileOf(project) !== undefined) return undefined;
  const isDjango = project.has('manage.py') && run.server === 'gunicorn';
  const servers = [...(run.server === undefined ? [] : [run.server]), ...(isDjango ? ['whitenoise'] : [])];
  return {
    name: isDjango ? 'Django' : 'Python application',
    reason: `${run.file} has the application`,
    steps: await pythonSteps(project, { servers, line: run.server === 'uvicorn' ? 'python -m uvicorn' : '' }),
    start: `python ${run.line}`,
    result({ directory }, copy) {
      const django = isDjango && copy !== undefined ? djangoCommand(directory) : undefined;
      return { ...program(django ?? []), ...(django === undefined && pythonStart(directory)) };
    },
  };
};
