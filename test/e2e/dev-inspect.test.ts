/** A client of the inspector's protocol debugs the functions of `baton dev --inspect`. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { Folder } from '../unit/cli/folder.ts';
import { Debugger } from './debugger.ts';
import { DevProcess } from './dev-process.ts';
import { http, until } from './harness.ts';

const PROJECT = `functions:
  - { name: handler, path: handler/api.ts, timeout: 200ms }
  - { name: server, path: server, command: [sh, -c, 'node launcher.cjs'] }
  - { name: built, path: built, build: 'mkdir -p dist && cp src/* dist', command: [node, dist/main.mjs] }
`;
const SERVER = `import { createServer } from 'node:http';
import { word } from './word.mjs';
createServer((_, response) => response.end(word())).listen(process.env.PORT);`;
const wordModule = (word: string): string => `export function word() {\n  return '${word}';\n}\n`;
/** From 0. */
const LINE = 1;

const folder = new Folder();
const cache = new Folder();
let dev: DevProcess;
let urls: readonly string[];

beforeAll(async () => {
  folder.write({
    'baton.yaml': PROJECT,
    'handler/api.ts': `import { word } from './lib/word.ts';\nexport default (): string => word();`,
    'handler/lib/word.ts': wordModule('first'),
    'server/launcher.cjs': `require('node:child_process').fork('main.mjs');`,
    'server/main.mjs': SERVER,
    'server/word.mjs': wordModule('first'),
    'built/src/main.mjs': SERVER,
    'built/src/word.mjs': wordModule('first'),
  });
  dev = new DevProcess(['--inspect'], { cwd: folder.path, env: { BATON_BUILD_CACHE: cache.path } });
  urls = await dev.urls(3);
});
afterAll(async () => {
  await dev.stop();
  for (const one of [folder, cache]) one.remove();
});

it.each([
  ['handler', 'handler/lib/word.ts'],
  ['server', 'server/word.mjs'],
  ['built', 'built/src/word.mjs'],
])('the %s stops in %s before and after a save, which ends no paused request', async (name, source) => {
  const address = (await dev.line(`${name}: inspector at `)).split(' ').at(-1) ?? '';
  const url = urls.find((one) => one.endsWith(name)) ?? '';
  const pause = async (): Promise<{ client: Debugger; response: ReturnType<typeof http> }> => {
    const client = await until('the inspector', () => Debugger.attach(address).catch(() => undefined));
    await client.breakAt(folder.at(source), LINE);
    const response = http(url);
    await until('the breakpoint', () => client.pauses === 1);
    return { client, response };
  };

  const before = await pause();
  folder.write({ [source]: wordModule('second') });
  await dev.printed(new RegExp(`generation 2 at \\S*${name}`));
  await before.client.call('Debugger.resume');
  expect(await before.response).toMatchObject({ status: 200, body: 'first' });
  await until('the end of the old session', () => before.client.isDetached);

  const after = await pause();
  await after.client.call('Debugger.resume');
  expect(await after.response).toMatchObject({ status: 200, body: 'second' });
  expect([before.client.pauses, after.client.pauses]).toEqual([1, 1]);
});
