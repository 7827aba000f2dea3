/**
 * Generates Lambda projects: their routes as AWS would have them, and files that state them in ways that
 * baton may not know.
 */
import * as fc from 'fast-check';

export interface Route {
  readonly method: string;
  readonly path: string;
  readonly isHttpApi: boolean;
  /** Only SAM has several APIs of one kind. */
  readonly apiNumber: number;
  readonly handler: number;
  /** Selects a way to protect it. Undefined: it is open. */
  readonly rule: number | undefined;
  /** Selects a way to hide it from baton. */
  readonly disguise: number | undefined;
  /** A word that baton does not know. */
  readonly word: string;
}

export interface Template {
  readonly isSam: boolean;
  readonly routes: readonly Route[];
}

const path = fc
  .tuple(fc.array(fc.constantFrom('a', 'b', '{}'), { maxLength: 2 }), fc.boolean())
  .map(([segments, isGreedy]) => [
    ...segments.map((one, i) => one.replace('{', `{p${i}`)),
    ...(isGreedy ? ['{rest+}'] : []),
  ])
  .map((segments) => `/${segments.join('/')}`);
const sometimes = (weight: number): fc.Arbitrary<number | undefined> =>
  fc.oneof({ arbitrary: fc.constant(undefined), weight }, { arbitrary: fc.noBias(fc.nat(839)), weight: 1 });
const route: fc.Arbitrary<Route> = fc.record({
  method: fc.constantFrom('GET', 'POST', 'ANY'),
  path,
  isHttpApi: fc.boolean(),
  apiNumber: fc.constantFrom(0, 0, 1),
  handler: fc.nat(2),
  rule: sometimes(1),
  disguise: sometimes(7),
  word: fc.stringMatching(/^x[a-z]{3,8}$/),
});

export const templates: fc.Arbitrary<Template> = fc
  .record({
    isSam: fc.boolean(),
    hasOneApi: fc.boolean(),
    handlers: fc.constantFrom(1, 3),
    all: fc.array(route, { minLength: 2, maxLength: 7 }),
  })
  .map(({ isSam, hasOneApi, handlers, all }) => {
    const routes = all.map((one) => ({
      ...one,
      handler: one.handler % handlers,
      apiNumber: isSam && !hasOneApi ? one.apiNumber : 0,
      isHttpApi: hasOneApi ? all[0]?.isHttpApi === true : one.isHttpApi,
    }));
    // AWS rejects an API that has a route twice.
    return {
      isSam,
      routes: [...new Map(routes.map((one) => [apiOf(one) + one.method + one.path, one])).values()],
    };
  });

export const apiOf = ({ isHttpApi, apiNumber }: Route): string =>
  `${isHttpApi ? 'Http' : 'Rest'}${apiNumber}`;

const pick = <T>(index: number | undefined, choices: readonly T[]): T | undefined =>
  index === undefined ? undefined : choices[index % choices.length];

function serverlessEvent(one: Route): unknown {
  const { word } = one;
  const unknown = `\${${word}:value}`;
  const rule = pick(one.rule, [
    { authorizer: word },
    { private: true },
    { private: word },
    { private: unknown },
    { [word]: true },
    { [word]: { [word]: [] } },
  ]);
  const type = one.isHttpApi ? 'httpApi' : 'http';
  const on = { method: one.method, path: one.path, ...rule };
  const changed = [{ async: true }, { integration: word }, { method: unknown }, { path: unknown }].map(
    (keys) => ({ [type]: { ...on, ...keys } }),
  );
  return (
    pick<unknown>(one.disguise, [
      ...changed,
      { [type]: unknown },
      unknown,
      { [type]: `${one.method} ${one.path}`, ...rule },
    ]) ?? { [type]: on }
  );
}

function samEvent(one: Route): unknown {
  const { word } = one;
  const unknown = { [`Fn::${word}`]: word };
  const rules = [
    { Authorizer: word },
    { Authorizer: { Ref: 'Overridden' } },
    { ApiKeyRequired: unknown },
    { [word]: word },
    unknown,
    word,
  ];
  const Type = one.isHttpApi ? 'HttpApi' : 'Api';
  const idKey = one.isHttpApi ? 'ApiId' : 'RestApiId';
  const Properties = {
    Method: one.method,
    Path: one.path,
    ...(one.apiNumber > 0 && { [idKey]: { Ref: apiOf(one) } }),
    ...pick<object>(one.rule, [...rules.map((Auth) => ({ Auth })), { [word]: true }]),
  };
  const changed = [
    { Method: unknown },
    { Path: unknown },
    { Path: { 'Fn::Sub': '/${Overridden}' } },
    { [idKey]: unknown },
  ].map((keys) => ({ Type, Properties: { ...Properties, ...keys } }));
  return (
    pick<unknown>(one.disguise, [
      ...changed,
      { Type: word, Properties },
      { Type: unknown, Properties },
      { Type, Properties: unknown },
      unknown,
    ]) ?? { Type, Properties }
  );
}

export const SAM_CONFIG = '[live.deploy.parameters]\nparameter_overrides = "Overridden=a"';

/** JSON is YAML too. */
export function textOf({ isSam, routes }: Template): string {
  const handlers = [...new Set(routes.map(({ handler }) => handler))];
  const functions = (describe: (own: readonly Route[]) => object): object =>
    Object.fromEntries(
      handlers.map((n) => [`f${n}`, describe(routes.filter(({ handler }) => handler === n))]),
    );
  if (!isSam)
    return JSON.stringify({
      provider: { name: 'aws' },
      functions: functions((own) => ({ handler: 'app.run', events: own.map(serverlessEvent) })),
    });
  return JSON.stringify({
    Parameters: { Overridden: { Default: 'NONE' } },
    Globals: { Function: { Runtime: 'nodejs22.x', Handler: 'app.run' } },
    Resources: {
      Rest1: { Type: 'AWS::Serverless::Api' },
      Http1: { Type: 'AWS::Serverless::HttpApi' },
      ...functions((own) => ({
        Type: 'AWS::Serverless::Function',
        Properties: { Events: Object.fromEntries(own.map((one, i) => [`E${i}`, samEvent(one)])) },
      })),
    },
  });
}
