/** Google's Functions Framework has its own server: https://github.com/GoogleCloudPlatform/functions-framework */
import { stepsIfUnprepared } from '../builds/needed-steps.ts';
import { namesOf, requirementsOf } from '../builds/python-requirements.ts';
import { pythonSteps } from '../builds/python-steps.ts';
import { pythonEnvironment, pythonRun } from '../python/python.ts';
import { shellWord } from '../files/source.ts';
import { shell } from '../programs/start-command.ts';
import { program, type Kind, type Recipe } from './kind.ts';
import type { Project } from './project.ts';

/** Starts the server. Without $FUNCTION_TARGET, the target is the only function that main.py registers, or else defines. */
const PYTHON_SERVER = `import inspect, os, sys
from functions_framework import _cli, _function_registry
if "FUNCTION_TARGET" not in os.environ:
    import main
    defined = [name for name, one in vars(main).items() if inspect.isfunction(one) and one.__module__ == "main"]
    names = list(_function_registry.REGISTRY_MAP) or defined
    if len(names) != 1:
        sys.exit("choose the function with --env FUNCTION_TARGET=NAME; main.py has: " + ", ".join(names))
    os.environ["FUNCTION_TARGET"] = names[0]
_cli._cli()`;

const NAME = 'Functions Framework';

export const functionsFramework: Kind = (project) => {
  if (project.has('Procfile')) return undefined;
  return project.packages.has('@google-cloud/functions-framework') ? inNode(project) : inPython(project);
};

/** A start script names the target; without one, the server reads $FUNCTION_TARGET. */
async function inNode(project: Project): Promise<Recipe | undefined> {
  const start = project.script('start') ?? 'functions-framework';
  if (!start.includes('functions-framework')) return undefined;
  return {
    ...{ name: NAME, reason: 'package.json lists it', steps: await stepsIfUnprepared(project), start },
    result: (built) => program(shell(built.directory, start)),
  };
}

async function inPython(project: Project): Promise<Recipe | undefined> {
  if (!project.has('main.py') || !project.has('requirements.txt')) return undefined;
  const requirements = requirementsOf(project.directory);
  const isListed = requirements && namesOf(requirements).some((name) => /^functions.framework$/.test(name));
  const run = pythonRun(project.directory, undefined, () => true);
  if (isListed !== true || run?.server !== undefined || run?.readsPort === true) return undefined;
  return {
    ...{
      name: NAME,
      reason: `${requirements?.source} lists it`,
      steps: await pythonSteps(project, { line: 'functions-framework' }),
    },
    start: 'functions-framework, with the function in main.py',
    result({ directory }) {
      const environment = pythonEnvironment(directory);
      const python = environment === undefined ? 'python3' : `${environment}/bin/python`;
      // The last word marks it as a WSGI application.
      return program(['sh', '-c', `exec ${python} -c ${shellWord(PYTHON_SERVER)}`, 'wsgi']);
    },
  };
}
