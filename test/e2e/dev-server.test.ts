/** A development server behind `baton dev`, and the commands that reach it with `--dev`. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { batonProgram } from '../../src/hosting/package-root.ts';
import { Folder } from '../unit/cli/folder.ts';
import { DevProcess } from './dev-process.ts';
import { http } from './harness.ts';

const PROJECT = `functions:
  - name: web
    path: web
    build: exit 1
    dev: node serve.cjs $PORT $HOST
    secrets: [KEY]
    processes: { jobs: 'cat word.js; exec sleep 99' }
  - { name: nightly, path: nightly.js, access: internal, triggers: [{ cron: '0 3 1 1 *' }] }
`;
/** At /restart it closes its port for a while, as nodemon's child does. */
const SERVER = `const [port, host] = process.argv.slice(2);
const server = require('node:http').createServer(({ url }, response) => {
  if (url === '/restart') server.close(() => setTimeout(() => server.listen(port, host), 300));
  response.setHeader('connection', 'close');
  response.end([process.pid, process.env.NODE_ENV, process.env.KEY].join());
}).listen(port, host);`;

const folder = new Folder();
let dev: DevProcess;
let web = '';

beforeAll(async () => {
  folder.write({
    'baton.yaml': PROJECT,
    '.env.local': 'KEY=local-key',
    'web/serve.cjs': SERVER,
    'web/word.js': 'first\n',
    'nightly.js': `export default () => (console.log('nightly ran'), 'done');`,
  });
  dev = new DevProcess([], { cwd: folder.path });
  [web = ''] = await dev.urls(2);
});
afterAll(async () => {
  await dev.stop();
  folder.remove();
});

it('builds nothing, and after a save restarts only the background processes', async () => {
  const { body } = await http(web);
  expect(body).toMatch(/^\d+,development,local-key$/);
  await dev.line('web jobs | first');
  folder.write({ 'web/word.js': 'second\n' });
  await dev.line('web jobs | second');
  expect((await http(web)).body).toBe(body);
});

it('holds requests while the server restarts itself', async () => {
  const { body } = await http(`${web}/restart`);
  expect(await http(web, { method: 'POST' })).toMatchObject({ status: 200, body });
});

it('is reached with --dev, whichever cluster the variables select', async () => {
  const closed = '127.0.0.1:1';
  const others = { BATON_SERVER: closed, BATON_INVOKE_URL: `http://${closed}`, BATON_TOKEN: 'baton_other' };
  const baton = async (...args: string[]): Promise<string> => {
    const options = { cwd: folder.at('web'), env: { ...process.env, ...others } };
    const running = promisify(execFile)(process.execPath, [batonProgram(), '--dev', ...args], options);
    running.child.stdin?.end();
    return (await running).stdout;
  };
  expect(dev.errors).toContain('reach it with --dev\n');
  const id = (await baton('trigger', 'nightly')).trim();
  await dev.line('nightly | nightly ran');
  const [invoked, logs, calls, requests, run] = await Promise.all([
    baton('invoke', 'nightly'),
    baton('logs', 'nightly'),
    baton('calls', 'show', id),
    baton('requests', 'web', '--json'),
    baton('run', 'web', '--', 'pwd'),
  ]);
  expect([invoked, run]).toEqual(['done', `${folder.at('web')}\n`]);
  expect([logs, calls]).toEqual([expect.stringContaining('nightly ran'), expect.stringContaining(id)]);
  expect(JSON.parse(requests)).toBeTruthy();
});

it('stops a function that has left the project', async () => {
  folder.write({ 'baton.yaml': 'path: nightly.js' });
  await expect.poll(async () => (await http(web)).status).toBe(404);
});

it('starts a server again only after the previous version has released its lock', async () => {
  const locking = (body: string): string => `const fs = require('node:fs');
fs.mkdirSync('.lock');
process.once('SIGTERM', () => setTimeout(() => (fs.rmdirSync('.lock'), process.exit()), 1_000));
require('node:http').createServer((_, response) => response.end('${body}')).listen(process.env.PORT);`;
  const body = async (): Promise<string> => (await http(web)).body;
  folder.write({
    'baton.yaml': 'name: web\npath: locking\ncommand: [node, serve.cjs]',
    'locking/serve.cjs': locking('first'),
  });
  await expect.poll(body).toBe('first');
  folder.write({ 'locking/serve.cjs': locking('second') });
  await dev.line('web: stopping the previous version');
  await expect.poll(body).toBe('second');
});

it('names the open work for which a reload with stopFirst waits', async () => {
  const streaming = (body: string): string => `require('node:http').createServer(({ url }, response) =>
  url === '/endless' ? response.write('first chunk') : response.end('${body}')).listen(process.env.PORT);`;
  const body = async (): Promise<string> => (await http(web)).body;
  folder.write({
    'baton.yaml': 'name: web\npath: streaming\ncommand: [node, serve.cjs]\nstopFirst: true',
    'streaming/serve.cjs': streaming('old'),
  });
  await expect.poll(body).toBe('old');
  const endless = await fetch(`${web}/endless`);
  folder.write({ 'streaming/serve.cjs': streaming('new') });
  await dev.line('web: waiting for an open stream');
  await endless.body?.cancel();
  await expect.poll(body).toBe('new');
});

it('does not start below itself, whichever command of a function starts it', async () => {
  // The inner one has no function, so that a failure of this test does not repeat without end.
  const command = [process.execPath, batonProgram(), 'dev', 'absent.js'];
  folder.write({ 'baton.yaml': `name: again\npath: web\ncommand: ${JSON.stringify(command)}` });
  await dev.printed(/starts baton dev again/);
  expect(dev.errors).toContain('starts baton dev again');
});
