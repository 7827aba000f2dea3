/** A client of the inspector's protocol debugs the functions of `baton dev --inspect`. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { SourceMap, type SourceMapPayload, type SourceMapping } from 'node:module';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { WebSocket } from 'ws';
import { Folder } from '../unit/cli/folder.ts';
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

interface Script {
  readonly scriptId: string;
  readonly url: string;
  readonly sourceMapURL?: string;
}

class Debugger {
  pauses = 0;
  readonly #socket: WebSocket;
  readonly #scripts: Script[] = [];
  readonly #replies = new Set<number>();
  #calls = 0;

  private constructor(socket: WebSocket) {
    this.#socket = socket.on('message', (data: Buffer) => {
      const { id, method, params } = JSON.parse(String(data)) as {
        id: number;
        method: string;
        params: Script;
      };
      if (method === 'Debugger.scriptParsed') this.#scripts.push(params);
      if (method === 'Debugger.paused') this.pauses++;
      this.#replies.add(id);
    });
  }

  static async attach(address: string): Promise<Debugger> {
    const [target] = JSON.parse((await http(`http://${address}/json/list`)).body) as Record<string, string>[];
    const client = new Debugger(new WebSocket(target?.['webSocketDebuggerUrl'] ?? ''));
    await once(client.#socket, 'open');
    await client.call('Debugger.enable');
    return client;
  }

  get isDetached(): boolean {
    return this.#socket.readyState === WebSocket.CLOSED;
  }

  async call(method: string, params = {}): Promise<void> {
    const id = ++this.#calls;
    this.#socket.send(JSON.stringify({ id, method, params }));
    await until(method, () => this.#replies.has(id));
  }

  /** As an editor does it: in the script of that path, or where a source map names it. */
  breakAt(path: string): Promise<void> {
    const url = pathToFileURL(path).href;
    if (this.#scripts.some((script) => script.url === url))
      return this.call('Debugger.setBreakpointByUrl', { url, lineNumber: LINE });
    const {
      scriptId,
      url: bundle = '',
      sourceMapURL = '',
    } = this.#scripts.find((one) => one.sourceMapURL?.endsWith('.map') && one.url.endsWith('.mjs')) ?? {};
    const text = readFileSync(fileURLToPath(new URL(sourceMapURL, bundle)), 'utf8');
    const map = new SourceMap(JSON.parse(text) as SourceMapPayload);
    const lineNumber = readFileSync(fileURLToPath(bundle), 'utf8')
      .split('\n')
      .findIndex((line, at) => {
        const entry: Partial<SourceMapping> = map.findEntry(at, line.length);
        return entry.originalSource === path && entry.originalLine === LINE;
      });
    return this.call('Debugger.setBreakpoint', { location: { scriptId, lineNumber } });
  }
}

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
    await client.breakAt(folder.at(source));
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
