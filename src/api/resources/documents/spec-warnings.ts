/**
 * Finds the warnings about settings and variables that are valid, but probably do something other than their
 * author expects. The command line prints them, for a deployment and in `baton describe`.
 */
import { strangersOf } from '../../../core/access/jwt-issuers.ts';
import type { SandboxSpec } from '../../../core/model/function.ts';
import { patternOf, splitRoute, type HostRoute } from '../../../core/model/functions/host-route.ts';
import type { FunctionSettings } from '../../../core/model/functions/settings.ts';
import type * as api from '../../../wire/gen/baton/api/v1/api.ts';
import { documentFromWire } from './document.ts';

/**
 * The syntax to which other routers give a meaning, such as `/:id`, each with an explanation. baton matches
 * it literally in the path of a route.
 */
const FOREIGN_SYNTAX: readonly (readonly [RegExp, string])[] = [
  [/\/[:$][a-z_]/i, 'routes have no parameters; end the route before that segment'],
  [/\$$|\.\+|\/\(|\/\.{3}$/, 'routes have no patterns; a path matches all paths below it'],
  [/,[^/]+\./, 'it is one route with a comma in its path; list the routes separately'],
];

/** Returns the warnings about a JWT rule that may admit strangers, and about routes with foreign syntax. */
export function settingWarnings({ jwt, routes = [] }: FunctionSettings): string[] {
  const strangers = jwt && strangersOf(jwt);
  return [
    ...(strangers ? [`jwt: ${strangers.problem}; ${strangers.hint}`] : []),
    ...routes.flatMap(routeWarnings),
  ];
}

/** Like `settingWarnings`, for a function as the API returns it. */
export function storedSettingWarnings(spec: api.FunctionDocument | undefined): string[] {
  return spec === undefined ? [] : settingWarnings(documentFromWire(spec));
}

function routeWarnings(route: HostRoute): string[] {
  const why = FOREIGN_SYNTAX.find(([syntax]) => syntax.test(splitRoute(route).path))?.[1];
  return why === undefined ? [] : [`routes: ${patternOf(route)} is matched literally: ${why}`];
}

/** Matches the variables that workers set, whatever value the function gives them. */
const OF_BATON = /^BATON_(?:FUNCTION|SANDBOX|GENERATION|REVISION|WORKER_LIFE)$/;
/** Matches the variables that a shell sets when it starts. Each program is started by a shell. */
const OF_SHELL = /^(?:PWD|PPID|IFS|OPTIND)$/;

/** Returns the warnings about variables. They show no value, because it may be a secret. */
export function variableWarnings({ env, runtime }: Pick<SandboxSpec, 'env' | 'runtime'>): readonly string[] {
  return env.flatMap(({ name, value }) => {
    if (OF_BATON.test(name)) return `env.${name} is ignored, because baton sets it; use another name`;
    if (OF_SHELL.test(name) && runtime === 'program')
      return `env.${name} may be replaced by the shell that starts the program; use another name`;
    if (value.includes('\0')) return `env.${name} has a NUL character, which a variable cannot hold`;
    if (/^(["'])[^"']*\1$/.test(value)) return `env.${name} is in quotes, which are part of the value`;
    if (/^[^\r\n]+(?:\r\n?|\n)$/.test(value))
      return `env.${name} ends with a line break, which is part of the value`;
    if (/^[^,=]*(?:,[A-Z_][A-Z0-9_]*=[^,]*)+$/.test(value))
      return `env.${name} looks like several variables; pass each with its own --env`;
    return [];
  });
}
