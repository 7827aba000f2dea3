/**
 * Projects as a clone has them are built and served. Their dependencies are local files, so no registry is
 * needed.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { copyFileSync, readdirSync, rmSync, utimesSync } from 'node:fs';
import { create } from 'tar';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { isOnPath } from '../../src/os/machine.ts';
import { Folder } from '../unit/cli/folder.ts';
import { writeNodeMirror } from '../unit/packaging/node-mirror.ts';
import { noise } from '../unit/packaging/noise.ts';
import { distribution, pythonServer, within, writeWheel, type Files } from '../unit/packaging/packages.ts';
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
  const { code, stdout, stderr } = await cluster.run('deploy', folder.at(name), '--json');
  expect(code, stderr).toBe(0);
  expect(filesOf(name)).toEqual(before);
  const { urls } = JSON.parse(stdout) as { readonly urls: readonly string[] };
  return { body: (await http(`${urls[0]}/`)).body, progress: stderr };
}

it('a deployment sends only the parts that the cluster lacks', async () => {
  const server = (text: string): string =>
    `require('http').createServer((_, out) => out.end('${text}')).listen(process.env.PORT);`;
  folder.write({
    'in-parts/package.json': JSON.stringify({ scripts: { start: 'node server.js' } }),
    'in-parts/data.bin': noise(2 * 1_048_576),
    'in-parts/server.js': server('one'),
  });
  expect((await deployed('in-parts')).progress).toMatch(/deployed in [\d.]+ s; sent 2.0 MiB of 2.0 MiB\n$/);
  folder.write({ 'in-parts/server.js': server('two') });
  expect(await deployed('in-parts')).toEqual({
    body: 'two',
    progress: expect.stringMatching(/sent \d{3} B of 2.0 MiB\n$/),
  });
});

it('a warning is the last line, and displaces the hints', async () => {
  folder.write({
    'warned/package.json': JSON.stringify({
      scripts: { start: 'node server.js', migrate: 'node migrate.js' },
    }),
    'warned/server.js': `require('http').createServer((_, out) => out.end()).listen(process.env.PORT);`,
  });
  const { progress } = await deployed('warned');
  expect(progress).toMatch(/deployed in .*\nwarned: warning: nothing migrates .*\n$/);
  expect(progress).not.toContain('stops when idle');
});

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

/** A clone, a directory with an older installation and build, and one that was installed on a Mac. */
const STATES = ['fresh', 'stale', 'macos'] as const;
type Leftovers = Readonly<Record<(typeof STATES)[number], Files>>;
const EARLIER = new Date(Date.now() - 3_600_000);

const nodePackage = (name: string, version: string, code: string, more: object = {}): Files => ({
  [`node_modules/${name}/package.json`]: JSON.stringify({ name, version, ...more }),
  [`node_modules/${name}/index.js`]: code,
});
const nodeServer = (text: string): string =>
  `require('http').createServer((_, out) => out.end('${text} ' + require('codec'))).listen(process.env.PORT);`;
const addon = (system: string): Files => ({
  'node_modules/codec/build/Release/codec.node': Buffer.from(system, 'hex'),
});

it.for(STATES)(
  'a %s directory of a Node project serves its sources with the locked packages',
  async (state) => {
    const leftovers: Leftovers = {
      fresh: {},
      stale: {
        ...nodePackage('codec', '1.0.0', 'module.exports = "1.0.0";'),
        'dist/web.js': nodeServer('old'),
        'dist/removed.js': '',
      },
      macos: {
        ...nodePackage('codec', '2.0.0', 'module.exports = "darwin";'),
        ...addon('cffaedfe'),
        'dist/web.js': nodeServer('new'),
      },
    };
    const name = `node-${state}`;
    const manifest = { dependencies: { codec: 'file:codec.tgz' } };
    const packages = { '': manifest, 'node_modules/codec': { version: '2.0.0', resolved: 'file:codec.tgz' } };
    const project = {
      'package.json': JSON.stringify({
        ...manifest,
        scripts: {
          build: 'mkdir -p dist && cp src/web.js dist && test ! -e dist/removed.js',
          start: 'node dist/web.js',
        },
      }),
      'package-lock.json': JSON.stringify({ lockfileVersion: 3, packages }),
      'src/web.js': nodeServer('new'),
      '.gitignore': 'dist/',
    };
    folder.write(within(name, project), EARLIER);
    folder.write(nodePackage('codec', '2.0.0', 'module.exports = "2.0.0";'));
    create({ file: folder.at(`${name}/codec.tgz`), cwd: folder.at('node_modules'), gzip: true, sync: true }, [
      'codec',
    ]);
    rmSync(folder.at('node_modules'), { recursive: true });
    folder.write(
      within(name, leftovers[state]),
      state === 'stale' ? new Date(0) : new Date(Date.now() + 1_000),
    );
    expect((await deployed(name)).body).toBe('new 2.0.0');
  },
);

it.for(STATES)(
  'a %s directory of a Python project serves its sources with the pinned packages',
  async (state, { skip }) => {
    skip(spawnSync('python3', ['-c', 'import pip']).status !== 0, 'there is no python3 with pip');
    const leftovers: Leftovers = {
      fresh: {},
      stale: distribution('codec', '1.0', 'TEXT = "1.0"'),
      macos: distribution('codec', '2.0', 'TEXT = "darwin"', 'cp38-abi3-macosx_11_0_arm64'),
    };
    const name = `python-${state}`;
    const project = {
      'requirements.txt': '--find-links .\ncodec==2.0\n',
      'main.py': pythonServer('codec', '"new " + codec.TEXT'),
    };
    folder.write(within(name, project));
    writeWheel(folder.at(name), 'codec', '2.0', 'TEXT = "2.0"');
    if (state !== 'fresh') {
      execFileSync('python3', ['-m', 'venv', '--without-pip', folder.at(`${name}/.venv`)]);
      const [python] = readdirSync(folder.at(`${name}/.venv/lib`));
      folder.write(within(`${name}/.venv/lib/${python}/site-packages`, leftovers[state]));
    }
    expect((await deployed(name)).body).toBe('new 2.0');
  },
);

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
  // Another instruction misses the builder's cache, and its layer has the same file with another time.
  folder.write({ 'built-image/Dockerfile': 'FROM scratch\nCOPY bin/server /\nCMD ["/server"]\n' });
  utimesSync(folder.at('built-image/bin/server'), 1e9, 1e9);
  expect(await deployed('built-image')).toEqual({
    body: 'go',
    progress: expect.stringMatching(/sent [\d.]+ (?:B|KiB) of [\d.]+ MiB\n$/),
  });
});
