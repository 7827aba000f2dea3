/** The built package: its size, and the packages in its bundles. */
import { execFileSync } from 'node:child_process';
import {
  cpSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { manifestOf, planDependencies, resolver } from '../../src/hosting/host/releases/package-copy.ts';
import { packageRoot } from '../../src/hosting/package-root.ts';

const ROOT = packageRoot();
const OWN = (manifestOf(ROOT).files ?? []).map((path) => join(ROOT, path));
const read = (path: string): string => readFileSync(join(ROOT, path), 'utf8');

it('an installation has under 55 MB in under 500 files', () => {
  const dependencies = planDependencies(ROOT, resolver());
  if (typeof dependencies === 'string') throw new Error(`${dependencies} is not installed`);
  const sizes = [...OWN, ...dependencies.values()].flatMap(filesIn).map((file) => statSync(file).size);
  expect(sizes.length).toBeLessThan(500);
  expect(sizes.reduce((sum, size) => sum + size)).toBeLessThan(55e6);
});

function filesIn(path: string): string[] {
  const stat = statSync(path, { throwIfNoEntry: false });
  // Python writes its caches when a function without a jail runs. The build before `npm pack` removes them.
  if (stat === undefined || path.endsWith('__pycache__')) return [];
  return stat.isDirectory() ? readdirSync(path).flatMap((name) => filesIn(join(path, name))) : [path];
}

it('runs if all its files have the time 0, as in a reproducible image', ({ onTestFinished }) => {
  const copy = mkdtempSync(join(tmpdir(), 'baton-epoch-'));
  onTestFinished(() => rmSync(copy, { recursive: true }));
  for (const path of ['package.json', 'deploy', 'dist/src/bin', 'dist/src/lib', 'dist/processes'])
    cpSync(join(ROOT, path), join(copy, path), { recursive: true });
  symlinkSync(join(ROOT, 'node_modules'), join(copy, 'node_modules'));
  for (const file of filesIn(join(copy, 'dist'))) utimesSync(file, 0, 0);
  const output = execFileSync(process.execPath, [join(copy, 'dist/src/bin/baton.js'), '--version']);
  expect(String(output)).toContain(manifestOf(ROOT).version);
});

it('no file of the package has the path of the checkout', () => {
  const paths = [join(ROOT, 'dist'), join(ROOT, 'node_modules')];
  const hasPath = (content: Buffer): boolean => paths.some((path) => content.includes(path));
  expect(OWN.flatMap(filesIn).filter((file) => hasPath(readFileSync(file)))).toEqual([]);
});

/** esbuild writes the path of each module in a comment. A compact bundle keeps most as names of methods. */
const directoriesIn = (bundle: string): string[] =>
  read(`dist/processes/${bundle}`)
    .replaceAll('\\\n', '')
    .match(
      /(?<=^\/\/ ).*node_modules\/(@[^/]+\/)?[^/]+|(?<=")node_modules\/(@[^/"]+\/)?[^/"]+(?=\/(?![^"]*node_modules)[^"]+"\()/gm,
    ) ?? [];

it('the adapter that enters artifacts has the notices of its packages', () => {
  const adapter = read('dist/processes/formats.cjs');
  const sections = adapter.split(/^\/\/ ## /m);
  const directories = new Set(directoriesIn('formats.cjs'));
  expect(directories).toContain('node_modules/fresh');
  for (const directory of directories) {
    const { name, version } = manifestOf(join(ROOT, directory));
    expect(
      sections.find((one) => one.startsWith(`${name}@${version} `)),
      directory,
    ).toContain('Copyright');
  }
});

it('every bundled package has its licence and its CycloneDX entry in the package, and none requires a Node above 26', () => {
  const licenses = read('dist/processes/licenses.md');
  const bundled = readdirSync(join(ROOT, 'dist/processes'))
    .filter((name) => name.endsWith('.cjs'))
    .flatMap(directoriesIn);
  expect(bundled).toContain('node_modules/@opentelemetry/exporter-trace-otlp-grpc');
  expect(bundled).toContain('node_modules/@aws-sdk/client-s3');
  // The default builds of tar and tldts hide these.
  expect(bundled).toEqual(expect.arrayContaining(['node_modules/minizlib', 'node_modules/tldts-core']));
  const { components } = JSON.parse(read('dist/processes/baton.cdx.json')) as {
    components: { purl: string }[];
  };
  const listed = components.map(({ purl }) => decodeURIComponent(purl));
  expect(new Set(listed).size).toBe(listed.length);
  // The dashboard's, and the shim's.
  for (const name of ['preact', 'ws'])
    expect(listed).toContainEqual(expect.stringContaining(`pkg:npm/${name}@`));
  for (const directory of new Set(bundled)) {
    const { name, version, engines } = manifestOf(join(ROOT, directory));
    const section = licenses.split(/^## (?=\S+@\d)/m).find((one) => one.startsWith(`${name}@${version} `));
    expect(listed).toContain(`pkg:npm/${name}@${version}`);
    // The first line names the licence, and the rest is its text.
    expect(section?.trim(), directory).toContain('\n');
    expect(Number(/\d+/.exec(engines?.node ?? '0')?.[0] ?? 0), directory).toBeLessThanOrEqual(26);
  }
});

it('the program for each platform has the version of the bundled esbuild', () => {
  const optional = Object.entries(manifestOf(ROOT).optionalDependencies ?? {});
  const versions = new Set(
    optional.flatMap(([name, version]) => (name.startsWith('@esbuild/') ? version : [])),
  );
  expect([...versions]).toEqual([manifestOf(join(ROOT, 'node_modules/esbuild')).version]);
});
