/**
 * The packages that the real package managers give an artifact, and its build steps. They come from the
 * public registries.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { afterAll, beforeEach, expect, it, vi } from 'vitest';
import { Folder } from '../unit/cli/folder.ts';
import { finished, finishedFiles } from '../unit/packaging/finished.ts';
import { pythonServer, within, type Files } from '../unit/packaging/packages.ts';

vi.setConfig({ testTimeout: 300_000 });

const FOREIGN =
  process.arch === 'x64'
    ? { platform: 'linux/arm64', tag: 'aarch64' }
    : { platform: 'linux/amd64', tag: 'x86_64' };
const folder = new Folder();

beforeEach(() => {
  vi.stubEnv('BATON_BUILD_CACHE', folder.at('cache'));
  vi.stubEnv('YARN_ENABLE_TELEMETRY', '0');
  vi.stubEnv('DO_NOT_TRACK', '1');
});
afterAll(() => {
  vi.unstubAllEnvs();
  folder.remove();
});

const filesIn = (directory: string): string => readdirSync(directory, { recursive: true }).join('\n');

/** No import names the dependency of its member. */
function workspace(root: object): Files {
  const member = {
    name: 'api',
    version: '1.0.0',
    scripts: { migrate: 'semver 1.0.0' },
    dependencies: { debug: '4.3.4' },
    devDependencies: { semver: '7.7.1' },
  };
  return {
    'package.json': JSON.stringify({
      private: true,
      workspaces: ['api'],
      scripts: { build: 'true', start: 'node web.js' },
      ...root,
    }),
    'api/package.json': JSON.stringify(member),
    'api/index.js': '',
    'web.js': 'require("./api/index.js");',
  };
}

it.for(['npm@11.0.0', 'pnpm@10.18.0', 'yarn@1.22.22', 'yarn@4.9.1', 'bun@1.3.0'])(
  '%s decides which packages of a workspace are for production',
  async (packageManager) => {
    const members = packageManager.startsWith('pnpm') && { 'pnpm-workspace.yaml': 'packages: [api]' };
    folder.write(within(packageManager, { ...workspace({ packageManager }), ...members }));
    const cwd = await finishedFiles(folder.at(packageManager), { build: true });
    const load = ['-p', 'typeof require("debug")'];
    expect(execFileSync('node', load, { cwd: `${cwd}/api`, encoding: 'utf8' })).toBe('function\n');
    expect(filesIn(cwd)).not.toContain('semver/package.json');
  },
);

it('a command gets the tool that the script of a member runs', async () => {
  folder.write(within('tool', workspace({ scripts: { start: 'npm run migrate -w api && node web.js' } })));
  expect(filesIn(await finishedFiles(folder.at('tool')))).toContain('semver/package.json');
});

it('Django with PostgreSQL is built for another platform, also after a failed build', async () => {
  const settings = `SECRET_KEY, STATIC_URL = "a", "/static/"
INSTALLED_APPS = ["django.contrib." + name for name in ("auth", "contenttypes", "staticfiles")]
STATICFILES_DIRS = ["assets"]
DATABASES = {"default": {"ENGINE": "django.db.backends.postgresql"}}`;
  folder.write(
    within('django', {
      'requirements.txt': 'django\npsycopg2-binary',
      'manage.py':
        'import os, django.core.management as m\nos.environ["DJANGO_SETTINGS_MODULE"] = "settings"\nm.execute_from_command_line()',
      'settings.py': 'raise ValueError',
      'assets/shop.css': '',
    }),
  );
  const target = { build: true, workers: { platform: FOREIGN.platform } };
  await expect(finished(folder.at('django'), target)).rejects.toThrow('collectstatic failed');
  folder.write({ 'django/settings.py': settings });
  const files = filesIn(await finishedFiles(folder.at('django'), target));
  expect(files).toContain('staticfiles/shop.css');
  expect(files).toContain('django/__pycache__/shortcuts.cpython-');
  expect(files.match(/_psycopg\..*\.so/g)).toEqual([expect.stringContaining(FOREIGN.tag)]);
});

it.for<[string, Files]>([
  ['pip', { 'requirements.txt': 'flask==3.0.3' }],
  [
    'uv',
    { 'pyproject.toml': '[project]\nname = "a"\nversion = "1"\ndependencies = ["flask==3.0.3"]\n[tool.uv]' },
  ],
])('%s gives two clones the same artifact', async ([name, manifest]) => {
  const digests = [];
  for (const path of [name, `other/${name}-clone`]) {
    folder.write(within(path, { ...manifest, 'main.py': pythonServer('flask', '""') }));
    digests.push((await finished(folder.at(path), { build: true })).keys.artifact);
  }
  expect(digests[0]).toBe(digests[1]);
});

it('uWSGI, which embeds Python, finds the packages and $VIRTUAL_ENV', async () => {
  folder.write(
    within('embedded', {
      // uWSGI links with libpython, which conda-forge's Python 3.15 lacks.
      '.python-version': '3.14',
      'requirements.txt': 'uwsgi\nsix',
      Procfile: 'web: uwsgi web.ini',
      'web.ini': '[uwsgi]\nvirtualenv=$(VIRTUAL_ENV)\npyrun=probe.py',
      'probe.py': 'import six; print(six.__file__, flush=True)',
    }),
  );
  const cwd = await finishedFiles(folder.at('embedded'), { build: true });
  expect(spawnSync(`${cwd}/.venv/bin/uwsgi`, ['web.ini'], { cwd, encoding: 'utf8' }).output.join('')).toMatch(
    /embedded-unpacked.*six\.py/,
  );
});
