/** Finds the package around a directory, and the members of its workspace that filters select. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join, relative, resolve } from 'node:path';

type Texts = Readonly<Record<string, string>>;

export interface Package {
  readonly directory: string;
  readonly name?: string;
  readonly version?: string;
  readonly packageManager?: string;
  readonly scripts?: Texts;
  readonly config?: Readonly<Record<string, unknown>>;
  readonly dependencies?: Texts;
  readonly devDependencies?: Texts;
  readonly workspaces?: readonly string[] | { readonly packages?: readonly string[] };
}

/** The directory and those above it. */
export function ancestorsOf(directory: string): readonly string[] {
  return directory === dirname(directory) ? [directory] : [directory, ...ancestorsOf(dirname(directory))];
}

export function textOf(file: string): string {
  return existsSync(file) ? readFileSync(file, 'utf8').replace(/^\uFEFF/, '') : '';
}

function packageAt(directory: string): Package | undefined {
  const text = textOf(join(directory, 'package.json'));
  return text === '' ? undefined : { ...(JSON.parse(text) as object), directory };
}

/** A directory outside any package counts as one without scripts. */
export function nearestPackage(directory: string): Package {
  const home = ancestorsOf(directory).find((at) => existsSync(join(at, 'package.json')));
  return packageAt(home ?? directory) ?? { directory };
}

/** A package outside any workspace is its own root. */
export function rootOf(own: Package): Package {
  const root = ancestorsOf(own.directory).find((at) => memberPatterns(at).length > 0);
  return root === undefined ? own : (packageAt(root) ?? { directory: root });
}

function memberPatterns(directory: string): readonly string[] {
  const { workspaces = [] } = packageAt(directory) ?? {};
  const listed = 'length' in workspaces ? workspaces : (workspaces.packages ?? []);
  const yaml = textOf(join(directory, 'pnpm-workspace.yaml')).replaceAll(/(?:^|\s)#.*/g, '');
  const [, ofPnpm = ''] = /^packages:(.*(?:\r?\n(?![\w'"]).*)*)/m.exec(yaml) ?? [];
  return [...listed, ...(ofPnpm.match(/[^\s'",[\]]+/g) ?? []).filter((word) => word !== '-')];
}

function matches(glob: string, text: string, star: string): boolean {
  const escaped = glob.replaceAll(/[.+?^${}()|[\]\\]/g, '\\$&');
  return new RegExp(`^${escaped.replaceAll(/\*+/g, (all) => (all === '*' ? star : '.*'))}$`).test(text);
}

function membersOf(root: Package): readonly Package[] {
  const patterns = memberPatterns(root.directory);
  const isListed = (directory: string): boolean => {
    const last = patterns.findLast((glob) =>
      matches(join(glob.replace(/^!/, ''), '.'), relative(root.directory, directory), '[^/]*'),
    );
    return last?.startsWith('!') === false;
  };
  const directories = [root.directory];
  for (const at of directories)
    for (const entry of readdirSync(at, { withFileTypes: true }))
      if (entry.isDirectory() && entry.name !== 'node_modules' && !entry.name.startsWith('.'))
        directories.push(join(at, entry.name));
  return directories
    .slice(1)
    .filter(isListed)
    .flatMap((at) => packageAt(at) ?? []);
}

/**
 * Each package comes after its dependencies.
 * @param filters names and paths, as in https://pnpm.io/filtering
 * @param from the directory at which paths begin
 */
export function selectPackages(root: Package, filters: readonly string[], from: string): readonly Package[] {
  const members = membersOf(root);
  const named = (filter: string): readonly Package[] => {
    if (filter.endsWith('...')) return withDependencies(named(filter.slice(0, -'...'.length)), members);
    if (filter === '*' && members.length > 0) return members;
    const path = /^\{(.*)\}$/.exec(filter)?.[1] ?? (filter.startsWith('.') ? filter : undefined);
    const all = [root, ...members];
    if (path !== undefined) return all.filter((one) => matches(resolve(from, path), one.directory, '[^/]*'));
    const exact = all.filter(({ name = '' }) => matches(filter, name, '.*'));
    return exact.length > 0 ? exact : all.filter(({ name }) => name?.endsWith(`/${filter}`));
  };
  const wanted = filters.filter((filter) => !filter.startsWith('!'));
  const excluded = new Set(
    filters.flatMap((filter) => (filter.startsWith('!') ? named(filter.slice(1)) : [])),
  );
  const chosen = (wanted.length > 0 ? wanted : ['*']).flatMap(named).filter((one) => !excluded.has(one));
  return withDependencies(chosen, members).filter((one) => chosen.includes(one));
}

function withDependencies(packages: readonly Package[], members: readonly Package[]): readonly Package[] {
  const seen = new Set<Package>();
  const visit = (one: Package): readonly Package[] => {
    if (seen.has(one)) return [];
    seen.add(one);
    const needed = { ...one.dependencies, ...one.devDependencies };
    return [...members.filter(({ name = '' }) => Object.hasOwn(needed, name)).flatMap(visit), one];
  };
  return packages.flatMap(visit);
}
