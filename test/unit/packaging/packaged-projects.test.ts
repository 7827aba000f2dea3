/** Projects as they lie on a developer's machine: with static folders, workspaces and editable installs. */
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, readdirSync, rmSync, symlinkSync, truncateSync } from 'node:fs';
import { dirname } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { packageFunction } from '../../../src/packaging/pack/package-function.ts';
import { Folder } from '../cli/folder.ts';
import { unpack } from './unpack.ts';
import { MIB } from '../../../src/lib/quantities.ts';

let folder: Folder;
let worker: Folder;

beforeEach(() => {
  [folder, worker] = [new Folder(), new Folder()];
});
afterEach(() => {
  folder.remove();
  worker.remove();
});

function link(links: Readonly<Record<string, string>>): void {
  for (const [path, target] of Object.entries(links)) {
    mkdirSync(dirname(folder.at(path)), { recursive: true });
    symlinkSync(target, folder.at(path));
  }
}

interface Deployed {
  readonly files: readonly string[];
  readonly notices: readonly string[];
  /** Runs it once its sources are gone. @returns its output */
  readonly run: () => string;
}

async function deploy(path: string, command: readonly string[] = []): Promise<Deployed> {
  const packaged = await packageFunction(folder.at(path), command);
  const cwd = await unpack(worker.path, packaged);
  const [program = 'node', ...args] =
    packaged.runtime === 'program' ? packaged.command : ['node', packaged.entry];
  const run = (): string => {
    for (const name of readdirSync(folder.path)) rmSync(folder.at(name), { recursive: true });
    return execFileSync(program, args, { cwd, encoding: 'utf8' }).trim();
  };
  return { files: readdirSync(cwd, { recursive: true }).map(String), notices: packaged.notices, run };
}

describe('a bundled module', () => {
  const SERVE = 'exports.serve = (root) => require("fs").readFileSync(root + "/a.txt", "utf8");';
  const SITE = {
    'package.json': '{}',
    'node_modules/serve/index.js': SERVE,
    'public/a.txt': 'public',
    'assets/a.txt': 'assets',
    'src/lib/mail/a.txt': 'mail',
    'src/lib/mail.ts': `import { serve } from 'serve'; export const mail = serve(new URL('mail', import.meta.url).pathname);`,
    'src/index.ts': `import { join } from 'node:path'; import { serve } from 'serve'; import { mail } from './lib/mail.ts';
console.log(serve('public'), serve(join(__dirname, '..', 'assets')), mail);`,
  };

  it.each(['.', 'src', 'src/index.ts'])(
    'finds the files that it names where they were, deployed as %s',
    async (path) => {
      folder.write(SITE);
      expect((await deploy(path)).run()).toBe('public assets mail');
    },
  );

  it('has the whole deployed directory if it may read files, and the rest is named', async () => {
    folder.write({
      ...SITE,
      'src/index.ts': `import { serve } from 'serve'; console.log(serve(['pub', 'lic'].join('')));`,
      '.env': 'A=1',
      'public/server.pem': '-----BEGIN PRIVATE KEY-----\nA',
      vars: '# for --env-file\nTOKEN=1\n',
      '.gitignore': 'local.json',
      'local.json': '{}',
      '.idea/workspace.xml': '',
      'dump/all': '',
    });
    truncateSync(folder.at('dump/all'), 65 * MIB);
    link({ 'public/settings': '../.env' });
    const { files, notices, run } = await deploy('.');
    expect(notices).toEqual([
      'not packaged: .env, public/server.pem, vars (may hold secrets); .idea/ (hidden); dump/ (over 64 MiB); local.json (in .gitignore); to include one, add the line "!/PATH" to .batonignore',
    ]);
    expect(files.filter((name) => /env|pem|vars|local|idea|dump|node_modules/.test(name))).toEqual([]);
    expect(run()).toBe('public');
  });

  it('follows .batonignore in both directions', async () => {
    folder.write({ ...SITE, 'tls/a.key': '', 'tls/b.key': '', '.batonignore': '!/tls/a.key\n/assets/' });
    const { files } = await deploy('src/index.ts');
    expect(files.filter((name) => /key|assets/.test(name))).toEqual(['tls/a.key']);
  });

  it('deployed as a file names the directories that it leaves behind', async () => {
    folder.write({ ...SITE, 'locales/en.json': '{}' });
    expect((await deploy('src/index.ts')).notices).toEqual([
      'not packaged: locales/ (not named in the code); to include one, add the line "!/PATH" to .batonignore',
    ]);
  });

  it('can load modules by path, which find their own imports', async () => {
    folder.write({
      'package.json': '{}',
      'node_modules/upper/index.js': 'module.exports = (text) => text.toUpperCase();',
      'lib/word.js': 'module.exports = "routed";',
      'routes/one.js': 'console.log(require("upper")(require("../lib/word")));',
      'index.ts': `import { readdirSync } from 'node:fs'; import { join } from 'node:path';
for (const name of readdirSync(join(__dirname, 'routes'))) await import(join(__dirname, 'routes', name));`,
    });
    expect((await deploy('index.ts')).run()).toBe('ROUTED');
  });

  it('in a workspace keeps its working directory, and other members their files', async () => {
    folder.write({
      'package.json': '{"workspaces": ["*"]}',
      'mail/package.json': '{}',
      'mail/.env': 'A=1',
      'mail/index.js':
        'exports.mail = (name) => require("fs").readFileSync(require("path").join(__dirname, name), "utf8");',
      'mail/hello.txt': 'mail',
      'api/package.json': '{}',
      'api/own.txt': 'own',
      'api/index.ts': `import { readFileSync } from 'node:fs'; import { mail } from 'mail'; console.log(mail('hello.txt'), readFileSync('own.txt', 'utf8'));`,
    });
    link({ 'node_modules/mail': '../mail' });
    const { files, run } = await deploy('api');
    expect(files).not.toContain('mail/.env');
    expect(run()).toBe('mail own');
  });
});

describe('a program in a workspace', () => {
  const GREETING = {
    'package.json': '{"dependencies": {"words": "1"}}',
    'index.js': 'module.exports = "hello " + require("words");',
  };
  const within = (directory: string, files: Readonly<Record<string, string>>): Record<string, string> =>
    Object.fromEntries(Object.entries(files).map(([name, text]) => [`${directory}/${name}`, text]));
  const MEMBERS = {
    '.env': 'A=1',
    'apps/api/package.json':
      '{"dependencies": {"greeting": "1", "shared": "*"}, "devDependencies": {"linter": "1"}}',
    'apps/api/serve.js':
      'console.log(require("greeting"), require("shared"), require("../../version.json"));',
    'apps/web/index.js': '',
    'version.json': '1',
    'packages/shared/package.json': '{"dependencies": {"words": "1"}}',
    'packages/shared/index.js': 'module.exports = require("words");',
  };

  it.each(['.pnpm', '.bun'])('gets its packages from the store %s, and no others', async (name) => {
    const store = `node_modules/${name}`;
    folder.write({
      ...MEMBERS,
      'pnpm-workspace.yaml': 'packages: [apps/*, packages/*]',
      ...within(`${store}/greeting@1/node_modules/greeting`, GREETING),
      [`${store}/words@1/node_modules/words/index.js`]: 'module.exports = "world";',
      [`${store}/linter@1/node_modules/linter/index.js`]: '',
    });
    link({
      [`${store}/greeting@1/node_modules/words`]: '../../words@1/node_modules/words',
      'packages/shared/node_modules/words': `../../../${store}/words@1/node_modules/words`,
      'apps/api/node_modules/greeting': `../../../${store}/greeting@1/node_modules/greeting`,
      'apps/api/node_modules/linter': `../../../${store}/linter@1/node_modules/linter`,
      'apps/api/node_modules/shared': '../../../packages/shared',
    });
    const { files, notices, run } = await deploy('apps/api', ['node', 'serve.js']);
    expect(files.filter((path) => /linter|web|\.env/.test(path))).toEqual([]);
    expect(notices).toEqual([
      'not packaged: linter (devDependencies that neither the code nor the command names)',
      'also packaged, as far as it is used: ../../node_modules, ../../packages, ../../version.json',
      'in a jail its directory is /app/apps/api, not /app',
    ]);
    expect(run()).toBe('hello world world 1');
  });

  it('gets hoisted packages, and the program of its start script', async () => {
    folder.write({
      ...MEMBERS,
      'package.json': '{"workspaces": ["apps/*", "packages/*"], "devDependencies": {"runner": "1"}}',
      'apps/api/package.json': '{"scripts": {"start": "run-it serve.js"}}',
      'packages/shared/.env': 'A=1',
      ...within('node_modules/greeting', GREETING),
      'node_modules/words/index.js': 'module.exports = "world";',
      'node_modules/runner/package.json': '{"bin": {"run-it": "cli"}}',
      'node_modules/runner/cli': '#!/bin/sh\nexec node "$@"',
    });
    link({ 'node_modules/shared': '../packages/shared', 'node_modules/.bin/run-it': '../runner/cli' });
    const { files, run } = await deploy('apps/api');
    expect(files.filter((path) => path.endsWith('.env'))).toEqual([]);
    expect(run()).toBe('hello world world 1');
  });

  it('gets a dependency of the root that it names, and the others are named', async () => {
    folder.write({
      'package.json': '{"workspaces": ["api"], "dependencies": {"driver": "1", "other": "1"}}',
      'node_modules/driver/index.js': 'module.exports = "driven";',
      'node_modules/other/index.js': '',
      'api/package.json': '{}',
      'api/serve.js': 'const client = "driver"; console.log(require(client));',
    });
    const { notices, run } = await deploy('api', ['node', 'serve.js']);
    expect(notices[0]).toMatch(/^not packaged: other \(dependencies of the workspace’s root/);
    expect(run()).toBe('driven');
  });

  it('that is a complete build gets nothing from above', async () => {
    folder.write({
      'package.json': '{"workspaces": ["*"]}',
      'node_modules/words/index.js': '',
      'web/standalone/package.json': '{"dependencies": {"greeting": "1", "words": "1"}}',
      'web/standalone/serve.js': 'require.main',
      ...within('web/standalone/node_modules/greeting', GREETING),
    });
    const { command } = await packageFunction(folder.at('web/standalone'), ['node', 'serve.js']);
    expect(command).toEqual(['node', 'serve.js']);
  });
});

describe.skipIf(spawnSync('python3', ['-m', 'venv', '-h']).status !== 0)(
  'a Python program (needs python3)',
  () => {
    /** @returns the environment's site-packages */
    function environment(): string {
      execFileSync('python3', ['-m', 'venv', '--without-pip', folder.at('api/.venv')]);
      return `api/.venv/lib/${readdirSync(folder.at('api/.venv/lib'))[0]}/site-packages`;
    }

    it('finds editable installs of each kind, inside and outside its directory', async () => {
      const site = environment();
      folder.write({
        'api/main.py': 'import shop, prices, mail; print(shop.WORD, prices.WORD, mail.WORD)',
        'api/src/shop/__init__.py': 'WORD = "shop"',
        'libs/prices/prices.py': 'WORD = "prices"',
        'libs/prices/.env': 'A=1',
        'libs/mail/mail.py': 'WORD = "mail"',
        [`${site}/__editable__.shop-1.0.pth`]: `${folder.at('api/src')}\n`,
        [`${site}/easy-install.pth`]: `${folder.at('libs/prices')}\n/gone\n`,
        [`${site}/__editable__.mail-1.0.pth`]: 'import __editable___mail_finder',
        [`${site}/__editable___mail_finder.py`]: `import sys\nMAPPING = {'mail': '${folder.at('libs/mail')}'}\nsys.path.extend(MAPPING.values())`,
      });
      const { files, notices, run } = await deploy('api');
      expect(files).not.toContain('libs/prices/.env');
      expect(notices).toContain(
        'easy-install.pth in .venv points to /gone, which does not exist; install that package again',
      );
      expect(run()).toBe('shop prices mail');
    });

    it('finds a single module that the finder of setuptools names without its suffix', async () => {
      const site = environment();
      folder.write({
        'api/main.py': 'import mail; print(mail.WORD)',
        'libs/mail.py': 'WORD = "mail"',
        [`${site}/__editable__.mail-1.0.pth`]: 'import __editable___mail_finder',
        [`${site}/__editable___mail_finder.py`]: `import os, sys\nMAPPING = {'mail': '${folder.at('libs/mail')}'}\nsys.path.append(os.path.dirname(MAPPING['mail']))`,
      });
      expect((await deploy('api')).run()).toBe('mail');
    });

    it('deployed as one script has the modules and files that it names', async () => {
      folder.write({
        'serve.py': 'import words; print(words.WORD)',
        'words.py': 'WORD = open("word.txt").read()',
        'word.txt': 'word',
        'other.txt': '',
      });
      const { files, run } = await deploy('serve.py');
      expect(files).toEqual(['serve.py', 'word.txt', 'words.py']);
      expect(run()).toBe('word');
    });
  },
);

describe('an artifact', () => {
  it('may be empty', async () => {
    expect((await deploy('.', ['echo', 'runs'])).run()).toBe('runs');
  });

  it('may hold a file that compresses more than a thousandfold, and names of any length', async () => {
    const long = `${'ü'.repeat(100)}/${'n'.repeat(200)}`;
    folder.write({ [long]: '', 'a/zeros': '' });
    truncateSync(folder.at('a/zeros'), 16 * MIB);
    expect((await deploy('.', ['true'])).files).toContain(long);
  });

  it.each([
    ['lib/site-packages/nvidia', 'nvidia', /torch without CUDA: .*whl\/cpu/],
    ['node_modules/.pnpm/a@1/node_modules/@big/a', '@big/a', /\.batonignore.* volume/],
  ])('over the limit with %s names its largest packages', async (path, name, hint) => {
    folder.write({ [`${path}/a`]: '', 'lib/site-packages/torch/a': '', 'main.py': '' });
    truncateSync(folder.at(`${path}/a`), 900 * MIB);
    truncateSync(folder.at('lib/site-packages/torch/a'), 300 * MIB);
    await expect(packageFunction(folder.path)).rejects.toMatchObject({
      message: expect.stringContaining(`largest packages: ${name} (900 MiB), torch (300 MiB)`) as string,
      hint: expect.stringMatching(hint) as string,
    });
  });

  it('over the limit is refused with its size and its largest directories', async () => {
    folder.write({ 'models/a': '', 'models/b': '', 'data/a': '', 'main.py': '' });
    for (const [path, size] of [
      ['models/a', 500],
      ['models/b', 400],
      ['data/a', 300],
    ] as const)
      truncateSync(folder.at(path), size * MIB);
    await expect(packageFunction(folder.path)).rejects.toThrow(
      `${folder.path}: 1200 MiB of files, over the limit of 1024 MiB; largest: models/ (900 MiB), data/ (300 MiB)`,
    );
  });
});
