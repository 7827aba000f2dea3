/** The variables of a sandbox. */
import type { StartRequest } from '../../../ports/sandbox-driver.ts';
import { MARK } from '../guardian.ts';

type Environment = Readonly<Record<string, string>>;

const LOCALE = /^(?:LANG|LC_)/;

/** What every process of a worker has: not the worker's own variables, which may hold secrets. */
export function commonEnvironment(): Environment {
  const environment: Record<string, string> = { NODE_ENV: 'production' };
  for (const name of ['PATH', 'LANG', 'LC_ALL', 'TZ', 'TMPDIR']) {
    const value = process.env[name];
    if (value !== undefined) environment[name] = value;
  }
  return environment;
}

/** The function's and the platform's own. */
export function ownEnvironment(request: StartRequest): Environment {
  const { name, number, generation, spec, sandbox, artifactDir } = request;
  const variables = spec.env.filter((variable) => variable.name !== MARK);
  return {
    HOME: artifactDir,
    ...Object.fromEntries(variables.map((variable) => [variable.name, variable.value])),
    BATON_FUNCTION: name,
    BATON_SANDBOX: sandbox,
    BATON_GENERATION: String(generation),
    BATON_REVISION: String(number),
  };
}

/** All of it, for a new process. */
export function fullEnvironment(request: StartRequest, defaults: Environment): Environment {
  const common = Object.entries(commonEnvironment());
  // LC_ALL of the worker would rule over a LANG of the function.
  const hasLocale = request.spec.env.some(({ name }) => LOCALE.test(name));
  return {
    ...Object.fromEntries(hasLocale ? common.filter(([name]) => !LOCALE.test(name)) : common),
    ...defaults,
    ...ownEnvironment(request),
  };
}

const ADDRESS = /\$(?:(?:PORT|HOST)\b|\{(?:PORT|HOST)\})/g;
/** What follows is a script: its interpreter has the variables, and may mean something else by `$PORT`. */
const BEFORE_SCRIPT = /^(?:-[a-z]{0,2}[ce]|--eval)$/;

/** People write `-b 0.0.0.0:$PORT` as if a shell would read a program's command. */
export function withAddress(command: readonly string[], env: Environment): readonly string[] {
  return command.map((word, i) =>
    BEFORE_SCRIPT.test(command[i - 1] ?? '')
      ? word
      : word.replace(ADDRESS, (variable) => env[variable.replace(/\W/g, '')] ?? ''),
  );
}
