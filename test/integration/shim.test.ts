/** The built shim as a worker starts it: which parts of Node it loads, and which classes a function gets. */
import { spawn } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { request } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { pathToFileURL } from 'node:url';
import { expect, it, onTestFinished } from 'vitest';
import { packageRoot } from '../../src/hosting/package-root.ts';
import { NO_WARM_UP, READ_CODE } from '../../src/runtime/protocol.ts';
import { channelOf, Shim } from '../../src/sandbox/process/javascript/shim-channel.ts';
import type * as ShimCode from '../../src/sandbox/process/javascript/shim-code.ts';
import { shimArgv } from '../../src/sandbox/process/javascript/stem-cells.ts';

type Variables = Readonly<Record<string, string>>;

const built = (path: string): string => join(packageRoot(), 'dist', path);
const HAS_CLIENT = `process.moduleLoadList.some((name) => name.endsWith('/undici'))`;

function newDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), 'baton-shim-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return directory;
}

/** @returns the function's response to a POST of JSON, or the reason why it did not start */
async function call(code: string, env: Variables = {}, atBoot: Variables = env): Promise<string> {
  const directory = newDirectory();
  const module = join(directory, 'function.mjs');
  const path = join(directory, 'socket');
  writeFileSync(module, code);
  const [node = '', ...args] = shimArgv(built('processes/shim.cjs'));
  const child = spawn(node, args, { env: atBoot, stdio: ['ignore', 'ignore', 'ignore', 'pipe'] });
  onTestFinished(() => void child.kill('SIGKILL'));
  const shim = new Shim(child, channelOf(child));
  await shim.booted;
  const identity = { function: 'f', sandbox: 's', generation: 1, secretFiles: [], isLimited: false };
  shim.send({ kind: 'start', module, directory, listen: { path }, env, ...identity });
  const answer = await shim.answered;
  if (answer.kind === 'failed') return answer.message;
  return new Promise((resolve, reject) => {
    const options = { socketPath: path, method: 'POST', headers: { 'x-name': 'ada' } };
    request(options, (response) => resolve(text(response)))
      .once('error', reject)
      .end('{"n":1}');
  });
}

it('a Hono application that reads and sends JSON does not load the fetch client', async () => {
  const code = `import { Hono } from '${pathToFileURL(join(packageRoot(), 'node_modules/hono/dist/index.js')).href}';
    export default new Hono().post('/', async (c) => {
      c.header('x-a', 'b');
      c.json({});
      return c.json([await c.req.json(), c.req.header('x-name'), ${HAS_CLIENT}]);
    });`;
  expect(await call(code)).toBe('[{"n":1},"ada",false]');
});

it('a start loads no module of Node that it does not need', async () => {
  const code = `export default () => process.moduleLoadList.filter((name) => /^NativeModule (zlib|perf_hooks|cluster)$/.test(name));`;
  expect(await call(code, {}, { [NO_WARM_UP]: '1' })).toBe('[]');
});

it('the first fetch loads it', async () => {
  const code = `export default async () => [${HAS_CLIENT}, await (await fetch('data:,hi')).text(), ${HAS_CLIENT}];`;
  expect(await call(code)).toBe('[false,"hi",true]');
});

it.each([
  [
    'a function’s own undici',
    `await import('${pathToFileURL(join(packageRoot(), 'node_modules/undici/index.js')).href}')`,
  ],
  ['another of Node’s classes', 'new FormData()'],
  ['polyfills', 'globalThis.Blob = globalThis.ReadableStream = class extends ReadableStream {}'],
])('after %s, fetch has the dispatcher and the classes of Node', async (_first, first) => {
  const code = `import { Blob } from 'node:buffer';
    ${first};
    export default async () => {
      const { Agent } = await import('${pathToFileURL(join(packageRoot(), 'node_modules/undici/index.js')).href}');
      const dispatcher = globalThis[Symbol.for('undici.globalDispatcher.1')];
      return [dispatcher instanceof Agent, typeof dispatcher.dispatch, await new Response(new Blob(['b'])).text()];
    };`;
  expect(await call(code)).toBe('[false,"function","b"]');
});

it('a function sees neither the flag for Node’s internal modules nor their names', async () => {
  const code = `import { builtinModules } from 'node:module';
    export default () => [...process.execArgv, ...builtinModules].filter((name) => name.includes('internal'));`;
  expect(await call(code)).toBe('[]');
});

const HAS_NODE_CLASSES = `import { createRequire } from 'node:module';
  const node = createRequire(import.meta.url)('internal/deps/undici/undici');
  export default async (request) =>
    Response.json([request instanceof node.Request, Response === node.Response, await request.json()]);`;

it.each<[Variables, string]>([
  [{}, '[false,false,{"n":1}]'],
  [{ BATON_WEB_CLASSES: 'node' }, '[true,true,{"n":1}]'],
  [{ NODE_OPTIONS: '--require node:os' }, '[true,true,{"n":1}]'],
  [{ BATON_WEB_CLASSES: 'on' }, 'TypeError: BATON_WEB_CLASSES: "on" is unknown; write "node", or remove it'],
])('the variables %o choose the classes', async (env, expected) => {
  expect(await call(HAS_NODE_CLASSES, env)).toBe(expected);
});

it('a sandbox runs the code that its worker has compiled, and does not see the variable', async () => {
  const { writeShimCode } = (await import(
    built('src/sandbox/process/javascript/shim-code.js')
  )) as typeof ShimCode;
  const path = join(newDirectory(), 'shim.code');
  expect(await writeShimCode(path)).toBe(true);
  // A changed string shows that V8 has accepted the file.
  const code = readFileSync(path);
  expect(code.includes('listenerCount'), 'it covers a stop').toBe(true);
  code.write('Application', code.indexOf('application/json'));
  writeFileSync(path, code);
  const handler = `export default () => [Response.json(1).headers.get('content-type'), process.env.${READ_CODE}];`;
  expect(await call(handler, {}, { [READ_CODE]: path })).toBe('["Application/json",null]');
});
