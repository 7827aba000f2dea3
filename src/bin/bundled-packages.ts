/** A step of `npm run build`: the licence notices and the CycloneDX list of the packages in the bundles. */
import { readdirSync, readFileSync } from 'node:fs';
import { join, posix } from 'node:path';

/** The directory of the innermost package, and the path from its name on. */
export const IN_PACKAGE: RegExp = /^(.*node_modules\/)((?:@[^/]+\/)?[^/]+)(\/.*)$/;

export interface BundledPackage {
  readonly name: string;
  readonly version: string;
  /** An SPDX expression. */
  readonly license: string | undefined;
  readonly notices: readonly string[];
}

/** Other projects' work inside a package's own files, for which the package has no notice. */
const EMBEDDED: Readonly<Record<string, string>> = {
  'get-tsconfig':
    'It contains slash (Copyright (c) Sindre Sorhus) and jsonc-parser (Copyright (c) Microsoft), under the same MIT terms.',
  tldts:
    'It contains the Public Suffix List (https://publicsuffix.org/list/), under the Mozilla Public License 2.0 (https://mozilla.org/MPL/2.0/).',
  undici: 'It contains llhttp (Copyright Fedor Indutny, 2018), under the same MIT terms.',
};

/** @param inputs the bundled modules, relative to the root @returns each version once */
export function packagesOf(root: string, inputs: readonly string[]): BundledPackage[] {
  const directories = new Set(inputs.flatMap((path) => IN_PACKAGE.exec(path)?.slice(1, 3).join('') ?? []));
  const packages = new Map<string, BundledPackage>();
  for (const directory of [...directories].sort()) {
    const modules = inputs.filter((path) => IN_PACKAGE.exec(path)?.slice(1, 3).join('') === directory);
    const found = packageIn(root, directory, modules);
    packages.set(`${found.name}@${found.version}`, found);
  }
  return [...packages.values()];
}

/** The dashboard's packages, from the headings of the licence file that Vite writes. */
export function dashboardPackages(root: string): BundledPackage[] {
  const licenses = readFileSync(join(root, 'dist/dashboard/licenses.md'), 'utf8');
  return [...licenses.matchAll(/^## (\S+) - \d/gm)].map(([, name]) =>
    packageIn(root, `node_modules/${name}`, []),
  );
}

function packageIn(root: string, directory: string, modules: readonly string[]): BundledPackage {
  const read = (path: string): string => readFileSync(join(root, path), 'utf8');
  const filesIn = (folder: string, pattern: RegExp): string[] =>
    readdirSync(join(root, folder))
      .filter((file) => pattern.test(file))
      .map((file) => read(`${folder}/${file}`));
  const {
    name = '',
    version = '',
    license,
  } = JSON.parse(read(`${directory}/package.json`)) as Record<string, string>;
  const folders = new Set([directory, ...modules.map((path) => posix.dirname(path))]);
  const files = [...folders].flatMap((folder) =>
    filesIn(folder, /^(licen[cs]e|notice)(?!.*\.([cm]?[jt]s|map)$)/i),
  );
  // Without a licence file, the notices are in the README or at the top of the modules.
  const inReadme =
    files.length > 0
      ? []
      : filesIn(directory, /^readme/i).flatMap((text) => /^Copyright .*?SOFTWARE\.$/ms.exec(text) ?? []);
  // Some packages of the AWS SDK are published without the licence file of their common repository.
  if (files.length === 0 && name.startsWith('@aws-sdk/'))
    files.push(read('node_modules/@aws-sdk/client-s3/LICENSE'));
  const texts = modules.toSorted().map(read);
  const headers =
    files.length > 0 ? [] : texts.flatMap((text) => /^\/\/ Copyright.*(?:\n\/\/.*)*/m.exec(text) ?? []);
  // The bundler drops comments, also those that are marked to stay.
  const marked = texts.flatMap((text) => text.match(/(?<=^[ \t]*\/\*!).*?(?=\*\/)/gms) ?? []);
  const notices = [
    ...files,
    ...inReadme,
    ...headers.map((header) => header.replaceAll(/^\/\/ ?/gm, '')),
    ...marked,
    EMBEDDED[name] ?? '',
  ];
  return {
    name,
    version,
    license,
    notices: [...new Set(notices.map((text) => text.trim()))].filter(Boolean),
  };
}

export function licensesText(packages: readonly BundledPackage[]): string {
  const sections = packages.flatMap(({ name, version, license, notices }) => [
    `## ${name}@${version} (${license ?? 'see below'})`,
    ...notices,
  ]);
  return `${['# Bundled packages', ...sections].join('\n\n')}\n`;
}

/**
 * https://cyclonedx.org/docs/1.5/json/. It has no time or serial number, so equal builds give equal files.
 */
export function cycloneDxText(root: string, packages: readonly BundledPackage[]): string {
  const own = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as Record<string, string>;
  const components = packages.map(({ name, version, license }) => {
    const purl = `pkg:npm/${name.replace('@', '%40')}@${version}`;
    const licenses = license === undefined ? [] : [{ expression: license }];
    return { type: 'library', 'bom-ref': purl, name, version, purl, licenses };
  });
  const component = { type: 'application', name: own['name'], version: own['version'] };
  const list = {
    bomFormat: 'CycloneDX',
    specVersion: '1.5',
    version: 1,
    metadata: { component },
    components,
  };
  return `${JSON.stringify(list, undefined, 2)}\n`;
}
