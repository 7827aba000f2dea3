/** `npm install` of the tarball prints no warning, and works on other platforms. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { packageRoot } from '../../../cluster/package-root.ts';

interface Locked {
  readonly version: string;
  readonly dev?: true;
  readonly inBundle?: true;
  readonly hasInstallScript?: true;
  readonly engines?: { readonly node?: string };
  readonly optionalDependencies?: Readonly<Record<string, string>>;
}

const { packages } = JSON.parse(readFileSync(join(packageRoot(), 'package-lock.json'), 'utf8')) as {
  packages: Record<string, Locked>;
};
const installed = Object.entries(packages).filter(([path, { dev }]) => path !== '' && dev !== true);
const pathsOf = (isWrong: (one: Locked) => boolean): string[] =>
  installed.filter(([, one]) => isWrong(one)).map(([path]) => path);

it('every dependency with an install script is bundled', () => {
  expect(pathsOf(({ hasInstallScript, inBundle }) => hasInstallScript === true && !inBundle)).toEqual([]);
});

it('no dependency requires a Node above 20', () => {
  expect(pathsOf(({ engines }) => Number(/\d+/.exec(engines?.node ?? '0')?.[0]) > 20)).toEqual([]);
});

it('the programs for other platforms have the version of the bundled esbuild', () => {
  const versions = new Set(Object.values(packages['']?.optionalDependencies ?? {}));
  expect([...versions]).toEqual([packages['node_modules/esbuild']?.version]);
});
