/**
 * In a Git checkout, a server is deployed without the files that Git ignores, and a site is built without its
 * earlier self.
 */
import { execFileSync } from 'node:child_process';
import { existsSync, readdirSync, symlinkSync, utimesSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { afterEach, describe, expect, it, vi } from 'vitest';
import type { BatonError } from '../../../src/lib/errors.ts';
import { finished, finishedFiles, OWN_MACHINE, type Target } from './finished.ts';
import { project } from './served.ts';

type Files = Readonly<Record<string, string>>;

const COMMAND = { command: ['sh', 'serve'] };
const KEY = '-----BEGIN PRIVATE KEY-----\nabc\n';

afterEach(() => void vi.unstubAllEnvs());

function git(cwd: string, ...words: string[]): void {
  execFileSync('git', ['-c', 'user.name=a', '-c', 'user.email=a@b', ...words], { cwd, stdio: 'pipe' });
}

/** Creates a repository that tracks all files that it does not ignore. */
function checkout(ignored: string, files: Files): string {
  const directory = project({ serve: '', '.gitignore': ignored.replaceAll(' ', '\n'), ...files });
  git(directory, 'init', '-q');
  git(directory, 'add', '.');
  return directory;
}

function empty(...names: string[]): Files {
  return Object.fromEntries(names.map((name) => [name, '']));
}

async function names(directory: string, target: Target = {}): Promise<readonly string[]> {
  const unpacked = await finishedFiles(directory, { ...COMMAND, ...target });
  return readdirSync(unpacked, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => relative(unpacked, join(entry.parentPath, entry.name)))
    .filter((name) => !/(?:^|\/)(?:serve|\.gitignore|\.batonignore|package-lock\.json)$|\.pyc$/.test(name))
    .sort();
}

function refusalOf(directory: string, target: Target = {}): Promise<BatonError> {
  return finished(directory, { ...COMMAND, ...target }).then(
    () => expect.unreachable('the deployment passed'),
    (error: unknown) => error as BatonError,
  );
}

/** Returns the lines of a hint that leave files out, or those that include them. */
function linesIn({ hint = '' }: BatonError, start: '/' | '!'): readonly string[] {
  return hint.split('"').filter((text, i) => i % 2 === 1 && text.startsWith(start));
}

describe.for([
  ['without a build', {}],
  ['with a build', { build: 'true' }],
  ['in a preview', { isPreview: true }],
] as const)('%s', ([, way]) => {
  it('ignored files stay out and are named, and their directory stays', async () => {
    const files = empty('customers.csv', 'var/backups/out/a.tar', 'a.txt');
    const directory = checkout('*.csv var/backups/', files);
    const unpacked = await finishedFiles(directory, { ...COMMAND, ...way });
    expect(readdirSync(join(unpacked, 'var/backups'))).toEqual([]);
    expect(await names(directory, way)).toEqual(['a.txt']);
    expect((await finished(directory, { ...COMMAND, ...way })).notices.join()).toContain(
      'not packaged: customers.csv, var/backups/ (ignored by Git)',
    );
  });

  it('the subdirectories of logs stay, because the program may write there', async () => {
    const directory = checkout('storage', empty('storage/logs/app.log'));
    const unpacked = await finishedFiles(directory, { ...COMMAND, ...way });
    expect(readdirSync(join(unpacked, 'storage'), { recursive: true })).toEqual(['logs']);
  });

  it('output, included files, and the files of commands and manifests stay', async () => {
    const kept = ['dist/a.js', 'esm/a.js', 'geo/a.mmdb', 'lib/a.txt', 'lib/main.js', 'target/a-1.jar'];
    const directory = checkout('dist esm geo lib *.jar tmp', {
      ...empty(...kept, 'geo/b.mmdb', 'tmp/a.log'),
      '.batonignore': '!/geo/a.mmdb',
      'package.json': '{"exports":{"./*":"./esm/*.js"}}',
      serve: '#!/bin/sh\nnode lib/main >> tmp/a.log; java -jar target/*.jar',
    });
    expect(await names(directory, way)).toEqual([...kept, 'package.json'].sort());
  });
});

it('the files that baton’s build writes stay, and those of an earlier one do not', async () => {
  const directory = checkout('made', empty('made/new.txt', 'made/old.txt'));
  utimesSync(join(directory, 'made/new.txt'), 1, 1);
  expect(await names(directory, { build: 'echo > made/new.txt' })).toEqual(['made/new.txt']);
});

describe('imported code stays', () => {
  it.for<[string, Files]>([
    ['a path', { 'a.js': 'require("./api")' }],
    ['the name of its output', { 'src/a.ts': 'import "../api/index.js"' }],
    ['an alias', { 'a.ts': 'import "@/api"', 'tsconfig.json': '{ // a\n"paths": { "@/*": ["./*"] } }' }],
    ['a base', { 'a.ts': 'import "api"', 'tsconfig.json': '{ "baseUrl": "." }' }],
    ['the name of a package', { 'a.js': 'import "shop/api"', 'package.json': '{"name":"shop"}' }],
    ['other ignored code', { 'a.js': 'require("./b")', 'b.js': 'require("./api")' }],
  ])('by %s, with the files that it names', async ([, files]) => {
    const directory = checkout('api b.js scratch.js', {
      ...empty('api/engine.node', 'api/schema.txt', 'api/dump.sql', 'scratch.js'),
      'api/index.ts': 'read(join(__dirname, "schema.txt"))',
      'test/a.js': 'require("../scratch")',
      ...files,
    });
    const kept = ['api/engine.node', 'api/index.ts', 'api/schema.txt', 'test/a.js', ...Object.keys(files)];
    expect(await names(directory)).toEqual(kept.sort());
  });

  it('in Python', async () => {
    const kept = ['proto/a_pb2.py', 'src/shop/_fast.cpython-314-darwin.so', 'src/shop/_version.py', 'web.py'];
    const directory = checkout('*_pb2.py *.so _version.py old web.py', {
      ...empty(...kept, 'old/json.py'),
      'src/shop/__init__.py':
        'import json, proto.a_pb2 as a\nfrom . import (\n  _version,\n)\nfrom shop._fast import *',
      serve: '#!/bin/sh\ngunicorn web:app',
    });
    expect(await names(directory)).toEqual([...kept, 'src/shop/__init__.py'].sort());
  });
});

describe('a deployment is refused', () => {
  it.for<[string, Files]>([
    ['a.js', { 'a.js': 'readFileSync("maps/geo/city.mmdb")' }],
    ['a.js', { 'a.js': 'express.static("maps")' }],
    ['a.py', { 'a.py': 'open(BASE / "maps" / "geo" / name)' }],
    ['app.yaml', { 'a.js': 'read("app.yaml")', 'app.yaml': 'maps: maps/geo' }],
    ['a command', { serve: '#!/bin/sh\nserver --maps maps/geo/' }],
  ])('if %s may read an ignored directory: %o', async ([user, files]) => {
    const directory = checkout('geo', { ...empty('maps/geo/city.mmdb', 'maps/a.txt'), ...files });
    await expect(names(directory)).rejects.toThrow(
      `maps/geo/, which is not packaged, but ${user} may read it`,
    );
  });

  it('if a variable or a link leads to an ignored file', async () => {
    const directory = checkout('*.bin', { ...empty('a.bin', 'b.bin'), 'a.js': 'read("./current.dat")' });
    symlinkSync('b.bin', join(directory, 'current.dat'));
    const variables = { MODEL: '/app/a.bin' };
    const surroundings = () => Promise.resolve({ workers: OWN_MACHINE, variables, secrets: [] });
    await expect(names(directory, { surroundings })).rejects.toThrow(
      'the variable MODEL, a.js may read them',
    );
  });

  it.for(['/', '!'] as const)('once, because the hint has all lines with %s', async (start) => {
    const read = ['a[1].csv', 'key.pem', 'uploads/1/a.png', 'uploads/2/a.png'];
    const directory = checkout('*.csv uploads/* !.gitkeep *.pem', {
      ...empty(...read, 'unread.csv', 'uploads/.gitkeep'),
      'key.pem': KEY,
      'a.js': 'read("a[1].csv"); read("key.pem"); multer({ dest: "uploads/" })',
    });
    const lines = linesIn(await refusalOf(directory), start);
    expect(lines).toHaveLength(3);
    writeFileSync(join(directory, '.batonignore'), lines.join('\n'));
    expect(await names(directory)).toEqual(
      start === '/' ? ['a.js'] : ['a.js', ...read, 'uploads/.gitkeep'].sort(),
    );
    expect(existsSync(join(await finishedFiles(directory, COMMAND), 'uploads'))).toBe(true);
  });

  // UPGRADE(0.12): delete this test with the refusal.
  it('once for a function of the last release, except for logs and the files of tools', async () => {
    const dumps = Array.from({ length: 12 }, (_, i) => `${i}.sql`);
    const directory = checkout('*.sql *.log .idea', empty(...dumps, 'a.log', '.idea/a.xml'));
    const deployed = { kind: 'program', wasAsked: false, runtime: 'program', followsGit: false } as const;
    const lines = linesIn(await refusalOf(directory, { deployed }), '/');
    expect(lines).toEqual(dumps.map((name) => `/${name}`).sort());
    writeFileSync(join(directory, '.batonignore'), lines.join('\n'));
    expect(await names(directory, { deployed })).toEqual([]);
  });
});

describe('Git’s rules', () => {
  it('count from nested, private and global files, but not for tracked files', async () => {
    const directory = checkout('*.a', { ...empty('x.a', 'y.a', 'in/x.b', 'x.b'), 'in/.gitignore': '*.b' });
    git(directory, 'add', '-f', 'y.a');
    for (const name of ['x.c', 'x.d']) writeFileSync(join(directory, name), '');
    writeFileSync(join(directory, '.git/info/exclude'), '*.c');
    vi.stubEnv('XDG_CONFIG_HOME', project({ 'git/ignore': '*.d' }));
    expect(await names(directory)).toEqual(['x.b', 'y.a']);
  });

  it('count in a worktree, in a submodule, and for a clone in an ignored directory', async () => {
    const main = checkout('*.a clones', {});
    git(main, 'commit', '-qm', 'a');
    const directory = project({});
    git(main, 'worktree', 'add', '-q', directory);
    const inner = checkout('*.b', empty('kept.a'));
    git(inner, 'commit', '-qm', 'a');
    git(directory, '-c', 'protocol.file.allow=always', 'submodule', 'add', '-q', inner, 'inner');
    git(directory, 'clone', '-q', inner, 'clones/one');
    for (const name of ['x.a', 'inner/x.b']) writeFileSync(join(directory, name), '');
    expect(await names(directory)).toEqual(['.gitmodules', 'inner/kept.a']);
  });

  it('count for the other members of a workspace, and the hint names their .batonignore', async () => {
    const root = checkout('node_modules *.sql lib client', {
      ...empty('api/serve', 'db/dump.sql', 'db/lib/index.js', 'db/client/index.js'),
      'package.json': '{"workspaces":["api","db"]}',
      'api/package.json': '{"dependencies":{"db":"*"}}',
      'api/a.js': 'require("db/client")',
      'db/package.json': '{"name":"db","main":"lib"}',
      'node_modules/.keep': '',
    });
    symlinkSync('../db', join(root, 'node_modules/db'));
    const ofMember = async (): Promise<readonly string[]> =>
      (await names(join(root, 'api'))).filter((name) => /^db\/(?!package)/.test(name));
    expect(await ofMember()).toEqual(['db/client/index.js', 'db/lib/index.js']);
    writeFileSync(join(root, 'db/lib/index.js'), 'read("../dump.sql")');
    expect((await refusalOf(join(root, 'api'))).hint).toContain('add to ../db/.batonignore: "/dump.sql"');
    writeFileSync(join(root, 'db/.batonignore'), '!/dump.sql');
    expect(await ofMember()).toContain('db/dump.sql');
  });

  it.for(['release', 'release/*'])('are off in a directory that %s ignores', async (rule) => {
    const root = checkout(`${rule} *.txt`, empty('release/serve', 'release/a.txt', 'release/b.bin'));
    expect(await names(join(root, 'release'))).toEqual(['a.txt', 'b.bin']);
    git(root, 'add', '-f', 'release/serve');
    expect(await names(join(root, 'release'))).toEqual(['a.txt', 'b.bin']);
  });

  it('are on below a list of exceptions, and off outside a checkout', async () => {
    const root = checkout('* !*/ !serve', empty('api/serve', 'api/a.txt'));
    expect(await names(join(root, 'api'))).toEqual([]);
    expect(await names(project({ '.gitignore': '*.txt', ...empty('serve', 'a.txt') }))).toEqual(['a.txt']);
  });
});

describe.for([
  ['is broken', (directory: string) => writeFileSync(join(directory, '.git/index'), 'a'), 'index'],
  ['is missing', () => void vi.stubEnv('PATH', project({})), 'git is not installed'],
] as const)('if Git %s', ([, damage, message]) => {
  it.for([{ 'a.csv': '' }, { 'tracked.pem': KEY }])(
    'that is an error until .batonignore decides: %o',
    async (files) => {
      const [name = ''] = Object.keys(files);
      const directory = checkout('*.csv', files);
      damage(directory);
      await expect(names(directory)).rejects.toThrow(new RegExp(`whether it tracks ${name}: .*${message}`));
      writeFileSync(join(directory, '.batonignore'), `!/${name}`);
      expect(await names(directory)).toEqual([name]);
    },
  );

  it('a clone deploys with its packages and its output', async () => {
    const kept = ['a.js', 'dist/a.js', 'gen/a.js', 'node_modules/a/index.js'];
    const directory = checkout('dist gen node_modules', { ...empty(...kept), 'a.js': 'require("./gen/a")' });
    damage(directory);
    expect(await names(directory)).toEqual(kept);
  });

  it('a clone deploys without the reports and caches of its tests', async () => {
    const directory = checkout(
      'coverage *.tsbuildinfo',
      empty('a.js', 'coverage/lcov.info', 'a.tsbuildinfo'),
    );
    damage(directory);
    expect(await names(directory)).toEqual(['a.js']);
  });
});

describe('a site’s build', () => {
  async function pages(directory: string, output: string, target: Target = {}): Promise<readonly string[]> {
    const build = `mkdir -p ${output} && cp pages/*.html ${output}`;
    const { notices } = await finished(directory, { build, kind: 'site', ...target });
    return notices.filter((line) => line.includes('gone.html'));
  }
  const earlier = (output: string): Files =>
    empty('pages/index.html', `${output}/index.html`, `${output}/gone.html`);
  const isWithheld = async (directory: string, output: string): Promise<boolean> => {
    const lines: string[] = [];
    const left = await pages(directory, output, { onLine: (line) => lines.push(line) });
    return left.length === 0 && lines.join().includes(`the build starts without ${output}/`);
  };

  it.for([
    ['public', 'public'],
    ['_site', '_site/*'],
    ['rendered', 'rendered'],
    ['docs/_build/html', '_build'],
  ] as const)('starts without %s, which %s ignores', async ([output, rule]) => {
    const directory = checkout(rule, earlier(output));
    utimesSync(join(directory, output, 'index.html'), 1, 1);
    expect(await isWithheld(directory, output)).toBe(true);
  });

  it.for([
    ['api-docs', '|| true'],
    ['demo/build', ''],
  ] as const)('runs again with %s, which it reads and does not write', async ([input, leniency]) => {
    const directory = checkout(input, empty('pages/index.html', `${input}/index.html`, `${input}/made.html`));
    const build = `mkdir _site && cp pages/* _site && cp -R ${input} _site/more ${leniency}`;
    expect((await names(directory, { build, kind: 'site', command: [] })).join()).toContain('more/made.html');
  });

  it('keeps a directory with a tracked file, and fails if Git cannot say so', async () => {
    const directory = checkout('_site', earlier('_site'));
    git(directory, 'add', '-f', '_site/gone.html');
    expect(await isWithheld(directory, '_site')).toBe(false);
    writeFileSync(join(directory, '.git/index'), 'a');
    await expect(pages(directory, '_site')).rejects.toThrow('Git cannot say whether it tracks _site');
  });

  it('gets its ignored sources, and needs no answer of Git about a key', async () => {
    const directory = checkout('pages', { 'pages/index.html': '', 'a.pem': KEY });
    writeFileSync(join(directory, '.git/index'), 'a');
    expect(await pages(directory, '_site')).toEqual([]);
  });
});
