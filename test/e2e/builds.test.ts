/** Projects as a clone has them are built and served. Their dependencies are local files, so no registry is needed. */
import { execFileSync, spawnSync } from 'node:child_process';
import { copyFileSync, readdirSync } from 'node:fs';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { isOnPath } from '../../src/os/machine.ts';
import { Folder } from '../unit/cli/folder.ts';
import { writeNodeMirror } from '../unit/packaging/node-mirror.ts';
import { http } from './harness.ts';
import { sharedCluster } from './shared.ts';

const cluster = sharedCluster();
const folder = new Folder();

beforeAll(() => {
  vi.stubEnv('BATON_BUILD_CACHE', folder.at('cache'));
  vi.stubEnv('BATON_BUILDER', 'buildah');
  vi.stubEnv('npm_config_offline', 'true');
  vi.stubEnv('PIP_NO_INDEX', '1');
});
afterAll(() => {
  vi.unstubAllEnvs();
  folder.remove();
});

const filesOf = (name: string): string[] =>
  readdirSync(folder.at(name), { recursive: true }).map(String).sort();

/** Deploys the directory, checks that it is unchanged, and calls the function. */
async function deployed(name: string): Promise<{ readonly body: string; readonly progress: string }> {
  const before = filesOf(name);
  const { code, stdout, stderr } = await cluster.baton('deploy', folder.at(name), '--json');
  expect(code, stderr).toBe(0);
  expect(filesOf(name)).toEqual(before);
  const { urls } = JSON.parse(stdout) as { readonly urls: readonly string[] };
  return { body: (await http(`${urls[0]}/`)).body, progress: stderr };
}

it('a Node project is installed once, and built at each deployment', async () => {
  const server = (text: string): string =>
    `require('http').createServer((_, out) => out.end(require('greeting') + '${text}')).listen(process.env.PORT);`;
  folder.write({
    'built-node/package.json': JSON.stringify({
      scripts: { build: 'cp web.txt web.js', start: 'node web.js' },
      dependencies: { greeting: 'file:greeting' },
    }),
    'built-node/greeting/package.json': '{"name": "greeting", "version": "1.0.0"}',
    'built-node/greeting/index.js': 'module.exports = "hello ";',
    'built-node/web.txt': server('one'),
  });
  const first = await deployed('built-node');
  expect(first.body).toBe('hello one');
  expect(first.progress).toContain('running npm install');
  folder.write({ 'built-node/web.txt': server('two') });
  const second = await deployed('built-node');
  expect(second.body).toBe('hello two');
  expect(second.progress).not.toContain('running npm install');
});

it('a handler runs with the Node that its project names, and with the workers’ when it names none', async () => {
  writeNodeMirror(folder, ['90.1.0']);
  vi.stubEnv('NODEJS_ORG_MIRROR', `file://${folder.at('mirror')}`);
  folder.write({
    'own-node/.nvmrc': '90',
    'own-node/index.mjs': `import { execSync } from 'node:child_process';
export default () => \`\${process.env.RELEASE} \${execSync('env -u RELEASE node -p process.env.RELEASE')}\`;`,
  });
  expect((await deployed('own-node')).body).toMatch(/^node-v90.1.0-\S+ node-v90.1.0-/);
  folder.write({ 'own-node/.nvmrc': '' });
  expect((await deployed('own-node')).body).toBe('undefined undefined\n');
});

it('a static site is built by the command in its project file', async () => {
  folder.write({
    'built-site/baton.yaml':
      'build: mkdir dist && echo "<h1>$TITLE</h1>" > dist/index.html\nenv:\n  TITLE: hi\n',
  });
  expect((await deployed('built-site')).body).toBe('<h1>hi</h1>\n');
});

it('a Python project gets its requirements', async ({ skip }) => {
  skip(spawnSync('python3', ['-c', 'import pip']).status !== 0, 'there is no python3 with pip');
  folder.write({
    'wheel/greeting.py': 'TEXT = b"hello from a wheel"',
    'wheel/greeting-1.dist-info/METADATA': 'Metadata-Version: 2.1\nName: greeting\nVersion: 1\n',
    'wheel/greeting-1.dist-info/WHEEL': 'Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n',
    'wheel/greeting-1.dist-info/RECORD': '',
    'built-python/requirements.txt': '--find-links .\ngreeting==1\n',
    'built-python/main.py': `import os, greeting
from wsgiref.simple_server import make_server
def application(environ, start):
    start("200 OK", [])
    return [greeting.TEXT]
make_server(os.environ["HOST"], int(os.environ["PORT"]), application).serve_forever()`,
  });
  const wheel = folder.at('built-python/greeting-1-py3-none-any.whl');
  execFileSync('python3', ['-m', 'zipfile', '-c', wheel, 'greeting.py', 'greeting-1.dist-info'], {
    cwd: folder.at('wheel'),
  });
  expect((await deployed('built-python')).body).toBe('hello from a wheel');
});

/** It imports no `net/http`, whose first compilation takes long. */
const GO_SERVER = `package main
import ("os"; "strconv"; "syscall")
func main() {
	port, _ := strconv.Atoi(os.Getenv("PORT"))
	server, _ := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	syscall.Bind(server, &syscall.SockaddrInet4{Port: port})
	syscall.Listen(server, 8)
	for {
		caller, _, _ := syscall.Accept(server)
		go func() {
		syscall.Read(caller, make([]byte, 65536))
		syscall.Write(caller, []byte("HTTP/1.1 200 OK\\r\\nConnection: close\\r\\nContent-Length: 2\\r\\n\\r\\ngo"))
		syscall.Close(caller)
		}()
	}
}`;

it('a Go module is compiled', { timeout: 180_000 }, async ({ skip }) => {
  skip(!isOnPath('go'), 'go is not installed');
  folder.write({ 'built-go/go.mod': 'module hello\ngo 1.19\n', 'built-go/main.go': GO_SERVER });
  expect((await deployed('built-go')).body).toBe('go');
});

it('a Dockerfile becomes an image', { timeout: 180_000 }, async ({ skip }) => {
  const missing = ['go', 'buildah', 'skopeo', 'umoci'].filter((tool) => !isOnPath(tool));
  skip(missing.length > 0, `${missing.join(', ')} not installed`);
  const workers = await cluster.json<{ readonly isolation: string }[]>('get', 'workers');
  skip(!workers.some(({ isolation }) => isolation.startsWith('jail')), 'images need jails');
  folder.write({
    'compiled/go.mod': 'module server\ngo 1.19\n',
    'compiled/main.go': GO_SERVER,
    'built-image/Dockerfile': 'FROM scratch\nCOPY bin/server /server\nCMD ["/server"]\n',
    'built-image/bin/server': '#!',
  });
  execFileSync('go', ['build', '-trimpath', '-buildvcs=false'], { cwd: folder.at('compiled') });
  copyFileSync(folder.at('compiled/server'), folder.at('built-image/bin/server'));
  expect((await deployed('built-image')).body).toBe('go');
});
