/**
 * Finds the server functions of a project for Vercel or Netlify. baton does not serve their directories, so
 * errors and hints give the command that deploys a single function. This file also reads netlify.toml, and
 * refuses a handler with Vercel's signature.
 *
 * `shown` is the project's directory as the user named it.
 */
import { basename, extname, join, relative } from 'node:path';
import { parse as parseToml, TomlError } from 'smol-toml';
import type { BatonError } from '../../../lib/errors.ts';
import { entriesOf } from '../../../sources/paths.ts';
import { invalidPath, textIfFile } from '../../../sources/source.ts';
import { shellWord } from '../../../lib/text.ts';
import { ModuleSyntax } from '../node/module-syntax.ts';
import { nameOf } from '../../../lambda-projects/function-name.ts';
import { readSourceText } from '../../../config/text.ts';

const MODULE = /^[^_.].*(?<!\.d)\.[cm]?[jt]s$/;
/**
 * The methods of Node's own response. Vercel adds others, which Express has too
 * (https://vercel.com/docs/functions/runtimes/node-js).
 */
const OF_NODE = new Set(['end', 'write', 'writeHead', 'setHeader']);

export interface PlatformFunctions {
  readonly platform: string;
  /** The directory of the functions, as a path from the project's. */
  readonly place: string;
  /** The command that deploys the first of these functions. */
  readonly hint: string;
}

export function platformFunctions(shown: string): readonly PlatformFunctions[] {
  return [netlifyFunctions(shown), vercelFunctions(shown)].filter((one) => one !== undefined);
}

/**
 * Returns the error for a handler with Node's signature, `(request, response)`, or undefined for any other.
 * baton calls handlers with a Fetch API request, so that one would start, and then fail every request.
 */
export async function nodeSignatureError(
  shown: string,
  home: string,
  file: string,
): Promise<BatonError | undefined> {
  const methods = (await ModuleSyntax.of(file))?.responseMethods ?? [];
  if (methods.length === 0) return undefined;
  const path = relative(home, file);
  const isPlain = !path.startsWith('api/') && methods.every((name) => OF_NODE.has(name));
  return invalidPath(
    `${shown}: the handler in ${path} has the (request, response) signature of Node and Vercel, but would be called with (request, env, ctx)`,
    isPlain
      ? 'write "export default createServer(handler)", with createServer from "node:http"'
      : expressHint(path),
  );
}

function expressHint(path: string): string {
  return `run npm install express, and deploy a file vercel.mjs with: import express from 'express'; import handler from ${JSON.stringify(`./${path}`)}; export default express().use(express.json(), handler);`;
}

/** Finds Netlify's functions (https://docs.netlify.com/build/functions/get-started/). */
function netlifyFunctions(shown: string): PlatformFunctions | undefined {
  const place = netlifyDirectory(shown);
  const functions = modulesIn(shown, place);
  const [first] = functions;
  if (first === undefined) return undefined;
  const file = join(shown, first.path);
  // Netlify's older form is a Lambda handler, and the newer one is a handler like baton's.
  const event = /^export default\b/m.test(readSourceText(file)) ? '' : ' --set lambda.event=1.0';
  const route = shellWord(`HOST/.netlify/functions/${first.name}`);
  const command = `baton deploy ${shellWord(file)} --name ${nameOf(first.name)}${event} --set routes=${route}`;
  return { platform: 'Netlify', place, hint: `${command}${likewise(functions.length)}` };
}

/**
 * Reads a directory's netlify.toml. The result is empty if that is missing or invalid.
 * @throws BatonError `invalid-argument` if the file is invalid, and may have a rule that hides files
 */
export function netlifyConfig(directory: string): Readonly<Record<string, unknown>> {
  const file = join(directory, 'netlify.toml');
  const text = textIfFile(file);
  try {
    return parseToml(text);
  } catch (error) {
    // With these words, netlify.toml can hide files of a site: behind a forced redirect, a required role or a
    // password. If an invalid netlify.toml with such a rule were ignored, the hidden files would become
    // public.
    if (!['force', 'Role', 'Basic-Auth'].some((word) => text.includes(word))) return {};
    const place = error instanceof TomlError ? `, line ${error.line}` : '';
    throw invalidPath(`${file}${place}: not valid TOML`, 'correct it, since its rules may hide files');
  }
}

function netlifyDirectory(shown: string): string {
  const config = netlifyConfig(shown);
  return (
    textAt(config, 'functions', 'directory') ?? textAt(config, 'build', 'functions') ?? 'netlify/functions'
  );
}

function vercelFunctions(shown: string): PlatformFunctions | undefined {
  const functions = modulesIn(shown, 'api');
  const [first] = functions;
  if (first === undefined) return undefined;
  const route = shellWord(first.name === 'index' ? 'HOST/api' : `HOST/api/${first.name}`);
  const command = `baton deploy ${shellWord(join(shown, first.path))} --name ${nameOf(`api-${first.name}`)} --set routes=${route}`;
  return { platform: 'Vercel', place: 'api', hint: `${command}${likewise(functions.length)}` };
}

const likewise = (count: number): string => (count > 1 ? `, and likewise for ${count - 1} more` : '');

/** Lists the functions in a directory. A function is NAME.js, NAME/NAME.js or NAME/index.js. */
function modulesIn(shown: string, place: string): readonly { name: string; path: string }[] {
  const stem = (name: string): string => basename(name, extname(name));
  const modules = entriesOf(join(shown, place)).flatMap((entry) => {
    const { name } = entry;
    if (!entry.isDirectory()) return MODULE.test(name) ? [{ name: stem(name), path: join(place, name) }] : [];
    const inner = entriesOf(join(shown, place, name)).find(
      (one) => MODULE.test(one.name) && [name, 'index'].includes(stem(one.name)),
    );
    return inner === undefined ? [] : [{ name, path: join(place, name, inner.name) }];
  });
  return modules.toSorted((a, b) => a.path.localeCompare(b.path));
}

function textAt(config: unknown, ...keys: readonly string[]): string | undefined {
  const found = keys.reduce((inner, key) => (Object(inner) as Record<string, unknown>)[key], config);
  return typeof found === 'string' ? found : undefined;
}
