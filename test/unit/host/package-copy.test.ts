import { chmodSync, readdirSync, statSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import {
  copyDependencies,
  copyOwnFiles,
  manifestOf,
  planDependencies,
  resolver,
  type DependencyPlan,
  type Manifest,
} from '../../../src/hosting/host/releases/package-copy.ts';
import { bringInBinaries } from '../../../src/hosting/host/releases/stage.ts';
import { packageRoot } from '../../../src/hosting/package-root.ts';
import { root, useRoot } from '../provision/machine.ts';
import { ok, put, surroundings } from './fixtures.ts';

useRoot();

/** Its module exports its version, followed by those of its dependencies. */
function installed(path: string, version: string, manifest: Manifest = {}): string {
  const directory = join(root, 'npx/node_modules', path);
  const loads = Object.keys(manifest.dependencies ?? {}).map((name) => `, require('${name}')`);
  put(join(directory, 'package.json'), JSON.stringify({ version, files: ['index.js'], ...manifest }));
  put(join(directory, 'index.js'), `module.exports = ['${version}'${loads.join('')}];`);
  return directory;
}

it('a copy loads the same versions as a package whose dependencies are hoisted, and has nothing else', () => {
  const source = installed('baton', 'baton', {
    dependencies: { a: '*', shared: '*' },
    optionalDependencies: { darwin: '*' },
  });
  installed('baton/node_modules/shared', 'shared 1');
  installed('a', 'a', { dependencies: { shared: '*' } });
  installed('shared', 'shared 2');
  installed('unrelated', 'unrelated');
  put(join(source, 'notes.txt'), '');
  chmodSync(join(source, '../a/index.js'), 0o600);

  const copy = join(root, 'copy');
  copyOwnFiles(source, copy);
  copyDependencies(planDependencies(source, resolver()) as DependencyPlan, copy);

  expect(createRequire(import.meta.url)(copy)).toEqual(['baton', ['a', ['shared 2']], ['shared 1']]);
  expect(readdirSync(copy)).toEqual(['index.js', 'node_modules', 'package.json']);
  expect(readdirSync(join(copy, 'node_modules'))).toEqual(['a', 'shared']);
  const modes = [copy, join(source, '../..')].map(
    (top) => statSync(join(top, 'node_modules/a/index.js')).mode & 0o777,
  );
  expect(modes).toEqual([0o644, 0o600]);
});

it('a copy of a checkout omits the local clusters and installed packages in its examples', () => {
  const source = installed('baton', 'baton', { files: manifestOf(packageRoot()).files ?? [] });
  for (const path of ['app.py', '.baton/secrets.key', '.venv/pyvenv.cfg', 'node_modules/a/index.js'])
    put(join(source, 'examples/python', path), '');
  const copy = join(root, 'copy');

  copyOwnFiles(source, copy);

  expect(readdirSync(join(copy, 'examples/python'))).toEqual(['app.py']);
});

it('a missing dependency is named', () => {
  const source = installed('baton', 'baton', { dependencies: { absent: '*' } });
  expect(planDependencies(source, resolver())).toBe('absent');
});

it.each([
  ['@esbuild/', 'the current release, if that has the same version', '1.0.0', 0],
  ['@esbuild/', 'the registry otherwise', '2.0.0', 1],
  ['@koromix/koffi-', 'the registry', '2.0.0', 1],
])('a staged release gets %s from %s', async (family, _source, version, downloads) => {
  const name = `${family}${process.platform}-${process.arch}`;
  const install = (top: string, one: string): string =>
    put(join(top, 'node_modules', name, 'package.json'), JSON.stringify({ version: one }));
  const npm = ([, , prefix = '']: readonly string[]): ReturnType<typeof ok> =>
    ok(install(prefix, manifestOf(prefix).dependencies?.[name] ?? ''));
  const at = surroundings({ commands: { npm } });
  install(at.paths.current, '1.0.0');
  const release = join(root, 'staged');
  put(join(release, 'package.json'), JSON.stringify({ optionalDependencies: { [name]: version } }));

  await bringInBinaries(at, release);

  expect(manifestOf(join(release, 'node_modules', name)).version).toBe(version);
  expect(readdirSync(release)).toEqual(['node_modules', 'package.json']);
  expect(at.machine.ran).toHaveLength(downloads);
});
