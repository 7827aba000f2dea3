/**
 * `baton dev` with a project: its file, its variables, several functions, a program, and processes that end.
 */
import { existsSync, mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { DevProcess } from './dev-process.ts';
import { http, until } from './harness.ts';

const PROJECT = `path: hello.js
env: { GREETING: from the project, PLACE: project }
---
name: server
path: server
command: [node, serve.js]
`;
const EDITED_PROJECT = PROJECT.replace('PLACE: project', 'PLACE: elsewhere');
const DOTENV = 'GREETING=from .env\n';
const PROGRAM = `require('node:http').createServer((request, response) => {
  if (request.url === '/lines') for (const n of [0, 1, 2, 3, 4]) { console.log('out', n); console.error('err', n); }
  response.end(process.env.GREETING);
}).listen(process.env.PORT, process.env.HOST);`;

describe('baton dev in a project', () => {
  const dir = mkdtempSync(join(tmpdir(), 'baton-dev-project-'));
  let dev: DevProcess;
  let hello: string;
  let server: string;
  const write = (path: string, text: string): void => writeFileSync(join(dir, path), text);
  const serves = (url: string, text: string): Promise<boolean> =>
    until(`the answer ${text}`, async () => (await http(url)).body === text);

  async function restoreProject(): Promise<void> {
    write('baton.yaml', PROJECT);
    write('.env', DOTENV);
    await serves(hello, 'from .env, project');
    await serves(server, 'from .env');
  }

  beforeAll(async () => {
    mkdirSync(join(dir, 'server'));
    mkdirSync(join(dir, 'below'));
    write('baton.yaml', PROJECT);
    write('.env', DOTENV);
    write(
      'hello.js',
      `export default ({ url }, env) => {
        if (url.endsWith('/exit')) process.exit(3);
        if (url.endsWith('/kill')) process.kill(process.pid, 'SIGKILL');
        return env.GREETING + ', ' + env.PLACE;
      };`,
    );
    write('server/serve.js', PROGRAM);
    dev = new DevProcess([], { cwd: join(dir, 'below') });
    [hello = '', server = ''] = await dev.urls(2);
  });
  afterAll(async () => {
    await dev.stop();
    rmSync(dir, { recursive: true, force: true });
  });

  it('serves all of its functions, with the variables of .env, and says so', async () => {
    expect((await http(hello)).body).toBe('from .env, project');
    expect((await http(server)).body).toBe('from .env');
    expect(await dev.line('variables')).toBe('variables from ../.env: GREETING');
  });

  it('prints the lines of a program in the order in which they were written, to whichever stream', async () => {
    await http(`${server}/lines`);
    await dev.line('server | err 4');
    const lines = dev.errors.split('\n').filter((line) => line.startsWith('server | '));
    expect(lines).toEqual([0, 1, 2, 3, 4].flatMap((n) => [`server | out ${n}`, `server | err ${n}`]));
  });

  it('runs a program in place, and restarts it after an edit', async () => {
    onTestFinished(async () => {
      write('server/serve.js', PROGRAM);
      await serves(server, 'from .env');
    });
    write(
      'server/serve.js',
      PROGRAM.replace(
        'process.env.GREETING',
        'require("fs").writeFileSync("visit.txt", "") ?? process.cwd()',
      ),
    );
    await serves(server, realpathSync(join(dir, 'server')));
    expect(existsSync(join(dir, 'server/visit.txt'))).toBe(true);
  });

  it('says how a process ended that was not told to', async () => {
    onTestFinished(async () => {
      await serves(hello, 'from .env, project');
    });
    for (const way of ['exit', 'kill']) await http(`${hello}/${way}`, { method: 'POST' });
    expect(await dev.line('hello: process exited unexpectedly: exit')).toMatch(/: exit 3(;|$)/);
    expect(await dev.line('hello: process exited unexpectedly: SIG')).toMatch(/: SIGKILL(;|$)/);
  });

  it('reports an error in .env with its fix, and takes up a change of .env and of the project file', async () => {
    onTestFinished(restoreProject);
    write('.env', 'GREETING: edited\n');
    expect(await dev.line('variables not loaded')).toBe(
      'variables not loaded: ../.env, line 1: not a variable assignment — write NAME=VALUE with a name of letters, digits and "_", or start a comment with #',
    );
    write('.env', 'GREETING=edited\n');
    expect(await serves(hello, 'edited, project')).toBe(true);
    expect(await serves(server, 'edited')).toBe(true);
    write('baton.yaml', EDITED_PROJECT);
    expect(await serves(hello, 'edited, elsewhere')).toBe(true);
  }, 60_000);

  it('says what is wrong in the project file, and goes on with what was there', async () => {
    onTestFinished(restoreProject);
    write('baton.yaml', EDITED_PROJECT.replace('command:', 'comand:'));
    expect(await dev.line('baton:')).toBe(
      'baton: ../baton.yaml, document 2: comand: no such key — write command',
    );
    expect((await http(hello)).body).toBe('from .env, project');
    write('baton.yaml', EDITED_PROJECT);
    expect(await serves(hello, 'from .env, elsewhere')).toBe(true);
  });
});

it('baton dev takes flags and a command as baton deploy does', { timeout: 60_000 }, async () => {
  const dir = mkdtempSync(join(tmpdir(), 'baton-dev-flags-'));
  writeFileSync(join(dir, 'serve.js'), PROGRAM);
  writeFileSync(join(dir, 'vars'), 'GREETING=from a file\n');
  writeFileSync(join(dir, '.env'), 'GREETING=from .env\n');
  const flags = ['--name', 'named', '--env-file', 'vars', '--set', 'memory=128Mi', '--timeout', '5s'];
  const jobs = `jobs=trap 'touch ended; exit' TERM; echo waiting; sleep 99 & wait`;
  const dev = new DevProcess(['.', ...flags, '--process', jobs, '--', 'node', 'serve.js'], { cwd: dir });
  const [url = ''] = await dev.urls(1);
  expect(url).toMatch(/\/function\/named$/);
  expect((await http(url)).body).toBe('from a file');
  await dev.printed(/waiting$/m);
  await dev.stop();
  expect(existsSync(join(dir, 'ended')), 'a background process gets SIGTERM at Ctrl-C').toBe(true);
  rmSync(dir, { recursive: true, force: true });
});
