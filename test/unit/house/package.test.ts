/** `npm install` of the tarball prints no warning, and works on other platforms. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { packageRoot } from '../../../cluster/package-root.ts';
import { restoreEsbuildLauncher } from '../../../src/bin/esbuild-launcher.ts';

interface Locked {
  readonly dependencies?: Readonly<Record<string, string>>;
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

it('every dependency that needs gRPC or protobufjs is bundled, or npm would install them again', () => {
  const needsThem = ({ dependencies = {} }: Locked): boolean =>
    Object.keys(dependencies).some((name) => name === 'protobufjs' || name.startsWith('@grpc/'));
  expect(pathsOf((one) => needsThem(one) && !one.inBundle)).toEqual([]);
});

it('no dependency requires a Node above 20', () => {
  expect(pathsOf(({ engines }) => Number(/\d+/.exec(engines?.node ?? '0')?.[0]) > 20)).toEqual([]);
});

it('the programs for other platforms have the version of the bundled esbuild', () => {
  const versions = new Set(Object.values(packages['']?.optionalDependencies ?? {}));
  expect([...versions]).toEqual([packages['node_modules/esbuild']?.version]);
});

it('the bundled esbuild has a script as its command, not a hard link that npm would not unpack', () => {
  restoreEsbuildLauncher(packageRoot());
  const command = join(packageRoot(), 'node_modules/esbuild/bin/esbuild');
  const version = execFileSync(process.execPath, [command, '--version'], { encoding: 'utf8' });
  expect(version.trim()).toBe(packages['node_modules/esbuild']?.version);
});
