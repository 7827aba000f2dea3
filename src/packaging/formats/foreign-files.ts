/** Recognizes the deployment files of SAM, the Serverless Framework, OpenFaaS and Knative. baton does not import them, but derives the commands that replace them. */
import { existsSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { parseAllDocuments } from 'yaml';
import type { BatonError } from '../../lib/errors.ts';
import type { LambdaEvent } from '../../lib/formats.ts';
import { isMap } from '../../lib/objects.ts';
import { manifestOf } from '../node/installed-packages.ts';
import { ModuleSyntax } from '../node/module-syntax.ts';
import { invalidPath, shellWord, statOf } from '../files/source.ts';
import { readSourceText } from '../../config/text.ts';

const SERVERLESS_FILES = ['serverless.yml', 'serverless.yaml'];
const FILES = ['template', 'stack', 'service'].flatMap((name) => [`${name}.yaml`, `${name}.yml`]);
/** Spares baton's own files a second parse. */
const MARK = /AWS::Serverless|openfaas|serving\.knative\.dev|^provider:/m;
const MAX_COMMANDS = 3;
/** The port of OpenFaaS's watchdog. */
const WATCHDOG_PORT = 8_080;

interface ForeignFunction {
  readonly hint: string;
  /** The directory of its code. */
  readonly directory?: string;
  /** Of a Lambda function. */
  readonly event?: LambdaEvent;
  /** Of the Serverless Framework: its handler, its literal variables, and the flags and keys for the settings that baton cannot apply. */
  readonly handler?: string;
  readonly variables?: Readonly<Record<string, string>>;
  readonly rest?: string;
}

interface ForeignFile {
  readonly kind: string;
  readonly functions: readonly ForeignFunction[];
}

const at = (value: unknown, ...keys: readonly (string | number)[]): unknown =>
  keys.reduce((inner: unknown, key) => (Object(inner) as Record<string, unknown>)[key], value);
export const textAt = (value: unknown, ...keys: readonly (string | number)[]): string | undefined => {
  const found = at(value, ...keys);
  return typeof found === 'string' ? found : undefined;
};
const entriesAt = (value: unknown, ...keys: readonly string[]): readonly [string, unknown][] =>
  Object.entries(Object(at(value, ...keys)) as object);

/**
 * @param file as the user named it
 * @returns undefined if the text is not such a file
 */
export function foreignFileError(file: string, text: string): BatonError | undefined {
  const foreign = parse(dirname(file), text);
  if (foreign === undefined) return undefined;
  return invalidPath(`${file}: ${foreign.kind}, which baton does not import`, commandsOf(foreign.functions));
}

export function commandsOf(functions: readonly ForeignFunction[]): string {
  const hints = functions.map(({ hint }) => hint);
  const more = hints.length > MAX_COMMANDS ? [`and likewise for ${hints.length - MAX_COMMANDS} more`] : [];
  return [...hints.slice(0, MAX_COMMANDS), ...more].join('; ');
}

export function serverlessFunctionsIn(
  shown: string,
): { readonly file: string; readonly functions: readonly ForeignFunction[] } | undefined {
  const [file] = filesIn(shown, SERVERLESS_FILES);
  const functions = file === undefined ? undefined : parse(shown, readSourceText(file))?.functions;
  return functions && { file: basename(file ?? ''), functions };
}

/** For a directory that has nothing else to run. */
export function foreignProjectError(shown: string): BatonError | undefined {
  return (
    openFaasError(shown, 'handler.py') ??
    filesIn(shown, [...FILES, ...SERVERLESS_FILES])
      .map((file) => foreignFileError(file, readSourceText(file)))
      .find((error) => error !== undefined)
  );
}

/** An OpenFaaS handler for Node would start, and then fail every request. One that was rewritten for baton has other parameters. */
export async function openFaasHandlerError(shown: string): Promise<BatonError | undefined> {
  const error = openFaasError(shown, 'handler.js');
  const syntax = error && (await ModuleSyntax.of(join(shown, 'handler.js')));
  return syntax?.signatures.some((names) => names.startsWith('event,context')) === true ? error : undefined;
}

/** @returns undefined unless the directory has this file, and a stack file or its package.json assigns it to OpenFaaS */
function openFaasError(shown: string, name: string): BatonError | undefined {
  const handler = join(shown, name);
  if (!existsSync(handler)) return undefined;
  const listed = describedAbove(shown).find(({ event }) => event === undefined);
  if (listed === undefined && manifestOf(shown).name !== 'openfaas-function') return undefined;
  return invalidPath(
    `${handler}: an OpenFaaS handler, which runs only inside the image of its template`,
    listed?.hint ??
      `build and push it with faas-cli publish, then: baton deploy --image IMAGE --port ${WATCHDOG_PORT}`,
  );
}

/** The events that a SAM template gives the only function in this directory. */
export function samEventOf(directory: string): LambdaEvent | undefined {
  const functions = describedAbove(directory);
  return functions.length === 1 ? functions[0]?.event : undefined;
}

function filesIn(directory: string, names: readonly string[]): readonly string[] {
  return names.map((name) => join(directory, name)).filter((file) => statOf(file)?.isFile() === true);
}

function describedAbove(directory: string): readonly ForeignFunction[] {
  return [directory, join(directory, '..')]
    .flatMap((one) => filesIn(one, FILES))
    .flatMap((file) => parse(dirname(file), readSourceText(file))?.functions ?? [])
    .filter((one) => one.directory !== undefined && resolve(one.directory) === resolve(directory));
}

function parse(directory: string, text: string): ForeignFile | undefined {
  if (!MARK.test(text)) return undefined;
  // CloudFormation's tags, such as !Sub, only cause warnings.
  const documents = parseAllDocuments(text, { logLevel: 'silent' }).flatMap((one): unknown[] =>
    one.errors.length === 0 ? [one.toJS()] : [],
  );
  const kinds = [
    { kind: 'an AWS SAM template', functions: documents.flatMap((one) => samFunctions(directory, one)) },
    {
      kind: 'a service of the Serverless Framework',
      functions: documents.flatMap((one) => serverlessFunctions(directory, one)),
    },
    { kind: 'an OpenFaaS stack', functions: documents.flatMap((one) => openFaasFunctions(directory, one)) },
    { kind: 'a Knative service', functions: documents.flatMap((one) => knativeFunctions(directory, one)) },
  ];
  return kinds.find(({ functions }) => functions.length > 0);
}

/** https://docs.aws.amazon.com/serverless-application-model/latest/developerguide/sam-resource-function.html */
function samFunctions(base: string, template: unknown): readonly ForeignFunction[] {
  return entriesAt(template, 'Resources').flatMap(([id, resource]): ForeignFunction | [] => {
    if (at(resource, 'Type') !== 'AWS::Serverless::Function') return [];
    const property = (key: string): string | undefined =>
      textAt(resource, 'Properties', key) ?? textAt(template, 'Globals', 'Function', key);
    const [handler, runtime = 'an image'] = [property('Handler'), property('Runtime')];
    if (handler === undefined || !/^(?:nodejs|python)/.test(runtime)) return otherRuntime(id, runtime);
    const types = new Set(entriesAt(resource, 'Properties', 'Events').map(([, one]) => at(one, 'Type')));
    const isHttp = types.has('HttpApi') || at(resource, 'Properties', 'FunctionUrlConfig') !== undefined;
    const event = types.has('Api') ? '1.0' : isHttp ? '2.0' : 'json';
    const directory = join(base, property('CodeUri') ?? '.');
    const keys = `--set lambda.handler=${shellWord(handler)} --set lambda.event=${event}`;
    return { hint: `baton deploy ${shellWord(directory)} --name ${nameOf(id)} ${keys}`, directory, event };
  });
}

function otherRuntime(id: string, runtime: string): ForeignFunction {
  return {
    hint: `${id} uses ${runtime}, and baton runs only the handlers of Node and Python: make it a server that listens on $PORT`,
  };
}

/** https://www.serverless.com/framework/docs/providers/aws/guide/serverless.yml */
function serverlessFunctions(base: string, service: unknown): readonly ForeignFunction[] {
  if (at(service, 'provider', 'name') !== 'aws') return [];
  return entriesAt(service, 'functions').map(([id, one]) => {
    const handler = textAt(one, 'handler');
    const runtime = textAt(one, 'runtime') ?? textAt(service, 'provider', 'runtime') ?? 'nodejs';
    if (handler === undefined) return otherRuntime(id, 'an image');
    if (!/^(?:nodejs|python|\$\{)/.test(runtime)) return otherRuntime(id, runtime);
    const types = new Set(
      entriesAt(one, 'events').flatMap(([, event]) => entriesAt(event).map(([type]) => type)),
    );
    const ofHttpApi = String(at(service, 'provider', 'httpApi', 'payload')).startsWith('1') ? '1.0' : '2.0';
    const isHttp = types.has('httpApi') || at(one, 'url') !== undefined;
    const event = types.has('http') ? '1.0' : isHttp ? ofHttpApi : 'json';
    // Only the framework can resolve its variables and CloudFormation's functions.
    const env = new Map([...entriesAt(service, 'provider', 'environment'), ...entriesAt(one, 'environment')]);
    const isLiteral = ([, value]: readonly [string, unknown]): boolean =>
      !isMap(value) && !String(value).includes('${');
    const literal = [...env].filter(isLiteral).map(([name, value]) => [name, String(value)] as const);
    const unresolved = [...env].filter((pair) => !isLiteral(pair)).map(([name]) => [name, 'VALUE'] as const);
    const others = [...types].filter((type) => type !== 'http' && type !== 'httpApi');
    const lost =
      others.length === 0 ? '' : ` (without its events ${others.join(', ')}; see the key triggers)`;
    // Without an HTTP event it may still be called by HTTP, so that format is not applied unasked.
    const rest = `${event === 'json' ? ' --set lambda.event=json' : ''}${variables(unresolved)}${lost}`;
    const name = nameOf(`${textAt(service, 'service') ?? ''}-${id}`);
    const hint = `baton deploy ${shellWord(base)} --name ${name} --set lambda.handler=${shellWord(handler)}${rest}`;
    return { hint, handler, event, variables: Object.fromEntries(literal), rest };
  });
}

/** https://docs.openfaas.com/reference/yaml/ */
function openFaasFunctions(base: string, stack: unknown): readonly ForeignFunction[] {
  if (at(stack, 'provider', 'name') !== 'openfaas') return [];
  return entriesAt(stack, 'functions').map(([id, one]) => {
    const [name, image] = [nameOf(id), shellWord(textAt(one, 'image') ?? id)];
    const flags = `--name ${name} --port ${WATCHDOG_PORT}${variables(entriesAt(one, 'environment'))}`;
    const handler = textAt(one, 'handler');
    if (handler === undefined) return { hint: `baton deploy --image ${image} ${flags}` };
    const build = `${base === '.' ? '' : `cd ${shellWord(base)} && `}faas-cli build && docker save ${image} -o ${name}.tar`;
    return {
      hint: `${build} && baton deploy --image docker-archive:${name}.tar ${flags}`,
      directory: join(base, handler),
    };
  });
}

/** https://knative.dev/docs/serving/services/ */
function knativeFunctions(base: string, service: unknown): readonly ForeignFunction[] {
  if (textAt(service, 'apiVersion')?.startsWith('serving.knative.dev/') !== true) return [];
  const container = at(service, 'spec', 'template', 'spec', 'containers', 0);
  const env = entriesAt(container, 'env').map(
    ([, one]) => [textAt(one, 'name') ?? '', at(one, 'value')] as const,
  );
  const hasSources = ['Dockerfile', 'go.mod', 'package.json', 'requirements.txt'].some((name) =>
    existsSync(join(base, name)),
  );
  const code = hasSources ? shellWord(base) : `--image ${shellWord(textAt(container, 'image') ?? 'IMAGE')}`;
  const name = nameOf(textAt(service, 'metadata', 'name') ?? basename(resolve(base)));
  return [{ hint: `baton deploy ${code} --name ${name}${variables(env)}` }];
}

function variables(pairs: readonly (readonly [string, unknown])[]): string {
  const plain = pairs.filter(([, value]) => value !== undefined && !isMap(value));
  return plain.map(([name, value]) => ` --env ${shellWord(name)}=${shellWord(String(value))}`).join('');
}

/** `HelloWorldFunction` → `hello-world-function` */
export function nameOf(id: string): string {
  const words =
    id
      .replaceAll(/(?<=[a-z\d])(?=[A-Z])/g, '-')
      .toLowerCase()
      .match(/[a-z\d]+/g) ?? [];
  return words.join('-').slice(0, 63).replace(/-$/, '');
}
