/**
 * The command line as people use it: pipes that are late, several files at once, the same deployment again
 * and again.
 */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { batonProgram } from '../../src/hosting/package-root.ts';
import { hasPython } from '../integration/drivers/harness.ts';
import { sharedCluster } from './shared.ts';

/** Node reads a pipe that was made non-blocking, as supervisors do, before its writer has written. */
const LATE = `
import os, subprocess, sys, time
reader, writer = os.pipe()
os.set_blocking(reader, False)
child = subprocess.Popen(sys.argv[2:], stdin=reader)
time.sleep(1)
os.write(writer, sys.argv[1].encode())
os.close(writer)
sys.exit(child.wait())
`;

const cluster = sharedCluster();
const scratch = mkdtempSync(join(tmpdir(), 'baton-habits-'));
const write = (name: string, text: string): string => {
  writeFileSync(join(scratch, name), text);
  return join(scratch, name);
};

afterAll(() => rmSync(scratch, { recursive: true, force: true }));

it.skipIf(!hasPython())('a document may come late, by a pipe', () => {
  write('piped.js', `export default () => 'x';`);
  const argv = [process.execPath, '--no-warnings', batonProgram(), 'apply', '-f', '-', '--dir', cluster.dir];
  const { status, stdout } = spawnSync('python3', ['-c', LATE, 'name: piped\npath: piped.js\n', ...argv], {
    cwd: scratch,
    encoding: 'utf8',
  });
  expect([status, stdout.split('\n')[0]]).toEqual([0, 'piped, generation 1']);
});

it('the body of a call may come by a pipe', async () => {
  await cluster.json('deploy', write('echo.js', `export default (request) => request.text();`));
  const argv = ['--no-warnings', batonProgram(), 'invoke', 'echo', '-d', '@-', '--dir', cluster.dir];
  const { stdout } = spawnSync(process.execPath, argv, { input: 'body\n', encoding: 'utf8' });
  expect(stdout).toBe('body\n');
});

it('each file that is named is applied', async () => {
  write('any.js', `export default () => 'x';`);
  const files = ['one', 'two'].flatMap((name) => [
    '-f',
    write(`${name}.yaml`, `name: ${name}\npath: any.js\n`),
  ]);
  const { stdout } = await cluster.run('apply', ...files);
  expect(stdout.match(/^\w+, .*$/gm)).toEqual(['one, generation 1', 'two, generation 1']);
});

it('the same deployment again is no new generation, and starts nothing', async () => {
  const file = write(
    'same.js',
    `export default (request, env, ctx) => [env.BATON_GENERATION, ctx.generation];`,
  );
  for (let i = 0; i < 4; i++) await cluster.json('deploy', file);
  for (let i = 0; i < 4; i++) expect((await cluster.run('invoke', 'same')).stdout).toBe('["1",1]');
  const [same] = await cluster.json<readonly object[]>('get', 'functions', 'same');
  expect(same).toMatchObject({ generation: 1, ready: 1 });
});

it('a file that a variable names comes along, also when the variable is from an earlier deployment', async () => {
  const file = write(
    'trusting.js',
    `import { readFileSync } from 'node:fs'; export default (request, env) => readFileSync(env.SSL_CERT_FILE);`,
  );
  write('ca.pem', 'first');
  await cluster.json('deploy', file, '--env', 'SSL_CERT_FILE=./ca.pem');
  write('ca.pem', 'renewed');
  await cluster.json('deploy', file);
  expect((await cluster.run('invoke', 'trusting')).stdout).toBe('renewed');
});

it('Node finds a file of the function that NODE_OPTIONS names', async () => {
  write('first.cjs', `globalThis.word = 'preloaded';`);
  const file = write('second.js', `export default () => globalThis.word;`);
  await cluster.json('deploy', file, '--env', 'NODE_OPTIONS=--require ./first.cjs');
  expect((await cluster.run('invoke', 'second')).stdout).toBe('preloaded');
});

it.skipIf(!hasPython())('a WSGI application reads a chunked request body', async () => {
  const source = `import os
from wsgiref.simple_server import make_server
def app(environ, start):
    start('200 OK', [])
    return [environ['wsgi.input'].read(int(environ.get('CONTENT_LENGTH') or 0))]
make_server(os.environ['HOST'], int(os.environ['PORT']), app).serve_forever()`;
  const { urls } = await cluster.json<{ urls: string[] }>('deploy', write('lengths.py', source));
  const body = new Blob(['hello']).stream();
  const response = await fetch(urls[0] ?? '', { method: 'POST', body, duplex: 'half' });
  expect(await response.text()).toBe('hello');
});
