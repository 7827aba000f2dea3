/**
 * Reads a project's wishes, which are the versions of Node and Python that its files ask for, and finds the
 * fitting version that comes closest to a machine's. choice.ts decides from them what is downloaded.
 *
 * For Node, .nvmrc and .node-version also count if they are further up in the repository. For Python, the
 * first of these counts: .python-version, runtime.txt, Pipfile, and then `requires-python` or Poetry's
 * `python` dependency. If a wish is a range, the next fitting version above the workers' is taken, or else
 * the next one below. For Node, even major versions come first.
 */
import { dirname, join, relative } from 'node:path';
import semver from 'semver';
import { dataIfValid, valueAt } from './python/requirements.ts';
import { ancestorsOf, contains } from '../../sources/paths.ts';
import { projectRoot, workspaceOf } from '../../sources/project-root.ts';
import { invalidPath, textIfFile } from '../../sources/source.ts';
import { manifestOf, type Manifest } from '../../sources/manifest.ts';
import type { Wish } from '../common/interpreter.ts';

/** The oldest Node that is downloaded, because baton's runtime for handlers needs it. */
const OLDEST_NODE = '^20.19';
const OLDEST_NODE_MAJOR = 20;
/** The minor version of the oldest Python that uv has. */
const OLDEST_PYTHON_MINOR = 8;
/** The highest number that is tried for a major, minor or patch version. */
const NEWEST = 99;
/**
 * The initials of the names of Node's long-term releases, from version 4 on:
 * https://github.com/nodejs/Release/blob/main/CODENAMES.md
 */
const LTS_INITIALS = 'abcdefghijkl';
const PYTHON_PIN = /^(?:c?python[-@]?)?(3\.\d+(?:\.\d+)?)(?![\d.])/;

export function describeWish({ file, language, text }: Wish): string {
  return `${file} asks for ${language} ${text}`;
}

/**
 * Returns the wishes of a version manager's file, such as .nvmrc, and of `devEngines` and `engines` in
 * package.json, in this order. A wish is dropped if it contradicts one that comes later in this order.
 */
export function nodeWishes(directory: string): readonly Wish[] {
  const root = projectRoot(directory);
  const above = ancestorsOf(dirname(directory)).filter((at) => contains(root, at));
  const file = [directory, ...above]
    .flatMap((at) => ['.nvmrc', '.node-version'].map((name) => join(at, name)))
    .find((path) => firstLine(path) !== '');
  const pin = file === undefined ? undefined : nodeWish(relative(directory, file), firstLine(file));
  const ofManifest = (read: (manifest: Manifest) => unknown): Wish | undefined =>
    [directory, workspaceOf(directory) ?? directory]
      .map((at) => nodeWish(relative(directory, join(at, 'package.json')), read(manifestOf(at))))
      .find((wish) => wish !== undefined);
  const wishes: Wish[] = [];
  for (const wish of [
    ofManifest((one) => valueAt(one, 'engines', 'node')),
    ofManifest(developmentRange),
    pin,
  ])
    if (wish !== undefined && wishes.every(({ range }) => semver.intersects(range, wish.range)))
      wishes.unshift(wish);
  return wishes;
}

/** Returns the range of `devEngines.runtime`, where the entries of a list are alternatives. */
function developmentRange({ devEngines }: Manifest): string | undefined {
  const ranges = [devEngines?.runtime]
    .flat()
    .flatMap((one) => (one?.name === 'node' ? (one.version ?? '*') : []));
  return ranges.length === 0 ? undefined : ranges.join(' || ');
}

/** Parses a wish for Node. `node`, `lts/*` and `system` name no version, so they are no wish. */
function nodeWish(file: string, text: unknown): Wish | undefined {
  if (typeof text !== 'string') return undefined;
  const initial = LTS_INITIALS.indexOf(/^lts[/-]([a-z])/i.exec(text)?.[1]?.toLowerCase() ?? '?');
  const range = semver.validRange(initial < 0 ? text : String(4 + 2 * initial));
  return range === null ? undefined : { language: 'Node', file, text, range };
}

/** Whether a Node such as `20.19.0` meets a wish. A later release of the wished major version counts too. */
export function isMetByNode({ range }: Wish, version: string): boolean {
  return semver.intersects(range, `>=${Number.parseInt(version, 10)}.0.0 <=${version}`);
}

/**
 * Returns the closest major version that meets a wish, and the range of its releases that fit. Even versions
 * come first, because they have long-term support. The result is undefined if all that fit are below
 * `OLDEST_NODE_MAJOR`. A wish for too early a release of that major version gets `OLDEST_NODE`.
 */
export function closestNode({ range }: Wish, to: string): { major: number; range: string } | undefined {
  const majors = byDistance(OLDEST_NODE_MAJOR, Number.parseInt(to, 10)).filter((one) =>
    semver.intersects(range, String(one)),
  );
  const major = majors.find((one) => one % 2 === 0) ?? majors[0];
  if (major === undefined) return undefined;
  const isTooOld = major === OLDEST_NODE_MAJOR && !semver.intersects(range, OLDEST_NODE);
  return { major, range: isTooOld ? OLDEST_NODE : range };
}

export function pythonWish(directory: string): Wish | undefined {
  const [project, pipfile] = ['pyproject.toml', 'Pipfile'].map((name) => dataIfValid(directory, name));
  const pins = [
    ['.python-version', firstLine(join(directory, '.python-version'))],
    ['runtime.txt', firstLine(join(directory, 'runtime.txt'))],
    [
      'Pipfile',
      valueAt(pipfile, 'requires', 'python_full_version') ?? valueAt(pipfile, 'requires', 'python_version'),
    ],
  ] as const;
  for (const [file, line] of pins) {
    const text = PYTHON_PIN.exec(String(line))?.[1];
    if (text !== undefined) return { language: 'Python', file, text, range: text };
  }
  const text =
    valueAt(project, 'project', 'requires-python') ??
    valueAt(project, 'tool', 'poetry', 'dependencies', 'python');
  if (typeof text !== 'string') return undefined;
  const range = semver.validRange(npmRange(text));
  const excluded = [...text.matchAll(/!=\s*(3\.\d+)\.\*/g)].map(([, version = '']) => version);
  return range === null ? undefined : { language: 'Python', file: 'pyproject.toml', text, range, excluded };
}

/**
 * Converts Python's version specifiers
 * (https://packaging.python.org/en/latest/specifications/version-specifiers/) to a range of npm. Poetry's
 * `^`, `~` and `||` need no change.
 */
function npmRange(specifiers: string): string {
  return specifiers
    .replaceAll(/!=\s*[\w.*]+/g, '')
    .replaceAll(/(?<=\d)(?:a|b|rc|\.dev)\d*/g, '')
    .replaceAll(/~=\s*(\d+\.\d+)(\.\d+)?/g, (_all, minor: string, patch?: string) =>
      patch === undefined ? `^${minor}` : `~${minor}${patch}`,
    )
    .replaceAll(/>\s*(\d+\.\d+)(?![\d.])/g, '>$1.0')
    .replaceAll(/=+/g, '=')
    .replaceAll(',', ' ');
}

/** Whether a Python such as `3.12` meets a wish. Workers report no patch level, so any counts. */
export function isMetByPython({ range, excluded = [] }: Wish, version: string): boolean {
  return semver.intersects(range, version) && !excluded.includes(version);
}

/**
 * Returns the closest version that meets a wish, such as `3.12`, or undefined if all that fit are too old.
 */
export function closestPython(wish: Wish, to: string | undefined): string | undefined {
  return byDistance(OLDEST_PYTHON_MINOR, minorOf(to ?? '3.12'))
    .map((minor) => `3.${minor}`)
    .find((version) => isMetByPython(wish, version));
}

/** Returns the last patch release of a version that the wish allows, or undefined if it allows the newest. */
export function lastPatch({ range }: Wish, version: string): string | undefined {
  const patches = Array.from({ length: NEWEST + 1 }, (_, patch) => `${version}.${patch}`);
  const last = semver.maxSatisfying(patches, range) ?? undefined;
  return last === patches.at(-1) ? undefined : last;
}

/**
 * Chooses among the workers' versions of Python: the usual one if the project allows it, then another that it
 * allows, and else a newer one, with a note. That is the usual one if it is newer, and otherwise the next.
 * @param available versions such as `3.11`, with the usual one first
 * @throws BatonError `invalid-argument` if all are older than the project's
 */
export function pythonVersion(
  shown: string,
  directory: string,
  available: readonly string[],
): { readonly version: string; readonly note: string | undefined } {
  const wish = pythonWish(directory);
  const ordered = [
    ...available.slice(0, 1),
    ...available.slice(1).sort((one, other) => minorOf(one) - minorOf(other)),
  ];
  const fitting = ordered.find((one) => wish === undefined || isMetByPython(wish, one));
  if (fitting !== undefined) return { version: fitting, note: undefined };
  const newer = ordered.find((one) => semver.intersects(wish?.range ?? '*', `<${one}`));
  if (wish !== undefined && newer !== undefined)
    return { version: newer, note: `${describeWish(wish)}, which the workers lack` };
  throw invalidPath(
    `${shown}: ${wish === undefined ? 'this project needs Python' : describeWish(wish)}, and the workers have ${available.join(', ') || 'none'}`,
    'name a version such as 3.15 in .python-version, or put python3 on the workers’ PATH and restart them',
  );
}

function minorOf(version: string): number {
  return Number(version.split('.')[1]);
}

/** Returns the numbers from `own` upwards, and then those below it, down to `lowest`. */
function byDistance(lowest: number, own: number): readonly number[] {
  const all = Array.from({ length: NEWEST + 1 - lowest }, (_, i) => lowest + i);
  return [...all.filter((one) => one >= own), ...all.filter((one) => one < own).reverse()];
}

/** Returns a file's first line that is neither blank nor a comment. It is empty if there is no such file. */
export function firstLine(file: string): string {
  const lines = textIfFile(file).split('\n');
  return lines.map((line) => line.replace(/#.*/s, '').trim()).find(Boolean) ?? '';
}
