/**
 * Detects WSGI applications, which get the setting `bufferBodyMiB` by default (cli/deploy/layers). They read
 * only as much of a request body as its Content-Length announces (PEP 3333), so a chunked body must be
 * buffered for them. Detection starts from the final command, so it also covers Procfiles and images. A
 * document is the set of a function's settings, and a key is one of them.
 */
import { readFileSync, statSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import type { Packaged } from '../packaged.ts';
import { PythonModules } from './probe.ts';

const BUFFER_BODY_MIB = 16;
const MAX_FILES = 32;
const MAX_FILE_BYTES = 1_048_576;

const ASGI_COMMAND = /\b(?:uvicorn|hypercorn|daphne|asgi\b|aiohttp)/;
const WSGI_COMMAND =
  /\b(?:gunicorn|uwsgi|waitress|cheroot|flask|bottle|pserve|django-admin|manage\.py|mod_wsgi|wsgi)\b/;
const ASGI_MODULE = /^(?:uvicorn|hypercorn|daphne|fastapi|starlette|quart|litestar|aiohttp\.web)\b/;
/** `http.server` is not WSGI, but cannot read a chunked body either. */
const WSGI_MODULE =
  /^(?:wsgiref|flask|django|bottle|werkzeug|pyramid|falcon|cherrypy|cheroot|waitress|gunicorn|dash|gevent\.pywsgi|http\.server)\b/;

export interface WsgiDefaults {
  readonly bufferBodyMiB?: number;
}

export const WSGI_DEFAULTS: WsgiDefaults = { bufferBodyMiB: BUFFER_BODY_MIB };

/**
 * Returns the keys that packaging adds to a function's document. The result is empty if the document has
 * them, or the code is not a WSGI application.
 * @param path the packaged file or directory
 */
export function wsgiDefaults(
  document: Readonly<Record<string, unknown>>,
  {
    keys,
    imageCommand = [],
  }: Pick<Packaged, 'imageCommand'> & { readonly keys: Pick<Packaged['keys'], 'runtime' | 'command'> },
  path: string | undefined,
): WsgiDefaults {
  if (document['bufferBodyMiB'] !== undefined || keys.runtime === 'javascript') return {};
  const args = (document['args'] ?? []) as readonly string[];
  const words = [keys.command.length > 0 ? keys.command : imageCommand, args].flat();
  const directory = path === undefined || statSync(path).isDirectory() ? path : dirname(path);
  return isWsgi(words.join(' '), directory) ? WSGI_DEFAULTS : {};
}

/**
 * Whether a deployed function's `bufferBodyMiB` seems to be the default that its earlier code got, and not
 * the user's choice. The new code is then judged afresh.
 * @param inForce the deployed function's document
 * @param runtime the runtime of the new code
 */
export function hasWsgiDefault(inForce: Readonly<Record<string, unknown>>, runtime: string): boolean {
  if (inForce['bufferBodyMiB'] !== BUFFER_BODY_MIB) return false;
  const command = (inForce['command'] ?? []) as readonly string[];
  return inForce['runtime'] !== runtime || isWsgi(command.join(' '), undefined);
}

/**
 * Whether a command starts a WSGI application. It follows the scripts that the command names, and their local
 * imports, to the first sign of WSGI or of ASGI.
 */
function isWsgi(command: string, directory: string | undefined): boolean {
  const files = new Set<string>();
  const judgeCommand = (text: string): boolean | undefined => {
    if (ASGI_COMMAND.test(text)) return false;
    if (WSGI_COMMAND.test(text)) return true;
    for (const [, module = ''] of text.matchAll(/-m +([\w.]+)/g)) addModule(files, module);
    for (const [file] of text.matchAll(/[\w./-]+\.(?:py|sh)\b|\.\/[\w./-]+/g)) files.add(file);
    return undefined;
  };
  let verdict = judgeCommand(command);
  let read = 0;
  for (const file of files) {
    if (verdict !== undefined || directory === undefined || read === MAX_FILES) break;
    const text = textOf(join(directory, file));
    if (text === undefined) continue;
    read++;
    if (file.endsWith('.py') || /^#!.*python/.test(text)) verdict = judgePython(directory, file);
    else if (file.endsWith('.sh') || text.startsWith('#!')) verdict = judgeCommand(text.replace(/#.*/g, ''));
  }
  return verdict === true;
}

function judgePython(directory: string, file: string): boolean | undefined {
  for (const { imports } of new PythonModules(resolve(directory), [file]).loadedBy(file)) {
    if (imports.some((name) => ASGI_MODULE.test(name))) return false;
    if (imports.some((name) => WSGI_MODULE.test(name))) return true;
  }
  return undefined;
}

function addModule(files: Set<string>, module: string): void {
  const path = join(...module.split('.'));
  for (const file of [`${path}.py`, join(path, '__init__.py'), join(path, '__main__.py')]) files.add(file);
}

function textOf(file: string): string | undefined {
  try {
    const stat = statSync(file);
    return stat.isFile() && stat.size <= MAX_FILE_BYTES ? readFileSync(file, 'latin1') : undefined;
  } catch {
    // Most words of a command name no file.
    return undefined;
  }
}
