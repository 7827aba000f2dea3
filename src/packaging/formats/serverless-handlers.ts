/** The part of serverless.yml that a handler gets when it is deployed alone: its payload format, and its literal variables. */
import { join } from 'node:path';
import { parseDocument, visit } from 'yaml';
import { readSourceText } from '../../config/text.ts';
import { limits } from '../../lib/limits.ts';
import { isMap } from '../../lib/objects.ts';
import { statOf } from '../files/source.ts';

interface ServerlessHandler {
  /** Undefined unless it is in Node or Python. */
  readonly handler: string | undefined;
  readonly event: '1.0' | '2.0';
  readonly variables: Readonly<Record<string, string>>;
  /** The names of its other variables. */
  readonly unresolved: readonly string[];
}

const at = (value: unknown, ...keys: readonly (string | number)[]): unknown =>
  keys.reduce((inner: unknown, key) => (Object(inner) as Record<string, unknown>)[key], value);
export const textAt = (value: unknown, ...keys: readonly (string | number)[]): string | undefined => {
  const found = at(value, ...keys);
  return typeof found === 'string' ? found : undefined;
};
const entriesAt = (value: unknown, ...keys: readonly string[]): readonly [string, unknown][] =>
  Object.entries(Object(at(value, ...keys)) as object);

export function serverlessFunctionsIn(
  shown: string,
): { readonly file: string; readonly functions: readonly ServerlessHandler[] } | undefined {
  const file = ['serverless.yml', 'serverless.yaml'].find((name) => statOf(join(shown, name))?.isFile());
  const service = file === undefined ? undefined : contentOf(join(shown, file));
  if (file === undefined || at(service, 'provider', 'name') !== 'aws') return undefined;
  return { file, functions: entriesAt(service, 'functions').map(([, one]) => handlerOf(service, one)) };
}

/** Several kinds of project ask for the same file. */
let last: { readonly text: string; readonly content: unknown } | undefined;

function contentOf(file: string): unknown {
  if ((statOf(file)?.size ?? 0) > limits.templateBytes) return undefined;
  const text = readSourceText(file);
  if (last?.text !== text) last = { text, content: parse(text) };
  return last.content;
}

/** @returns undefined if it is malformed */
function parse(text: string): unknown {
  try {
    const parsed = parseDocument(text, { logLevel: 'silent', uniqueKeys: false, prettyErrors: false });
    if (parsed.errors.length > 0) return undefined;
    // Otherwise `!Ref Table` would be the text "Table".
    visit(parsed, { Value: (_, node) => (node.tag?.startsWith('!') ? parsed.createNode({}) : undefined) });
    return parsed.toJS();
  } catch {
    return undefined;
  }
}

function handlerOf(service: unknown, one: unknown): ServerlessHandler {
  const runtime = textAt(one, 'runtime') ?? textAt(service, 'provider', 'runtime') ?? 'nodejs';
  const has = (type: string): boolean =>
    entriesAt(one, 'events').some(([, on]) => at(on, type) !== undefined);
  const isOlderPayload = String(at(service, 'provider', 'httpApi', 'payload')).startsWith('1');
  const isHttpApi = has('httpApi') || at(one, 'url') !== undefined;
  const env = [
    ...new Map([...entriesAt(service, 'provider', 'environment'), ...entriesAt(one, 'environment')]),
  ];
  const isLiteral = (value: unknown): boolean => !isMap(value) && !String(value).includes('${');
  return {
    handler: /^(?:nodejs|python|\$\{)/.test(runtime) ? textAt(one, 'handler') : undefined,
    event: has('http') || (isHttpApi && isOlderPayload) ? '1.0' : '2.0',
    variables: Object.fromEntries(
      env.flatMap(([name, value]) => (isLiteral(value) ? [[name, String(value)]] : [])),
    ),
    unresolved: env.flatMap(([name, value]) => (isLiteral(value) ? [] : name)),
  };
}
