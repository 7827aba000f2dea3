/**
 * Has the rows of the table of project kinds (table.ts) for static sites: one that needs no build, and one
 * that a bundler builds. It also finds the site that a build has left, for frameworks.ts and outputs.ts.
 * formats/site.ts then packages the files.
 *
 * A row's `detect` recognizes a directory, and its `plan` returns the steps that build it, and how the result
 * starts. `built` is the project in the directory in which its build has run.
 */
import { dirname, join, relative, resolve } from 'node:path';
import { nodeSteps } from '../steps/node/node-steps.ts';
import { NO_STEPS } from '../steps/step.ts';
import { pagesDirectory, siteDirectory } from '../../recognize/application/site-directory.ts';
import { GitIgnore } from '../../common/git-ignore.ts';
import { ownFiles } from '../../../sources/own-files.ts';
import { invalidPath } from '../../../sources/source.ts';
import { statOf } from '../../../sources/paths.ts';
import type { Finding, Recipe, Row, Start } from './kind.ts';
import type { Project } from '../../recognize/project.ts';
import { hasOtherLanguage, hasPage, hasServer, pageScriptOf } from '../../recognize/application/servers.ts';
import { declaredCalls } from '../../recognize/declared.ts';
import { SITE_OUTPUTS } from '../../common/output-directories.ts';

const BUNDLERS = ['webpack', 'rollup', '@rspack/core', '@rsbuild/core'];
const OF_BUNDLER = /webpack|rollup|rspack|rsbuild|\bserve\b|\bdev\b/;
export const FILE_SERVER = 'baton’s server for static files';

type Site = Start & { readonly kind: 'site' };

/**
 * Returns the site that a build has left.
 * @param places the directories to try first
 */
export function builtSite(built: Project, places: readonly string[] = []): Site | undefined {
  // The project may be a site of its own pages, to which the build has only added more. A directory with new
  // pages is then a part of that site, and not the site itself.
  const written = places.length === 0 && siteInPlace(built) !== undefined ? [] : writtenPlaces(built);
  const place = [...places, ...SITE_OUTPUTS, ...written].find(
    (at) => built.has(`${at}/index.html`) || built.has(`${at}/200.html`),
  );
  return place === undefined ? undefined : { kind: 'site', directory: join(built.directory, place) };
}

/** Returns the directories in which the build has created an index.html, the highest first. */
function writtenPlaces({ directory, shown }: Project): readonly string[] {
  const git = new GitIgnore(resolve(shown));
  const isWritten = (path: string): boolean => {
    const earlier = statOf(join(shown, path));
    if (earlier === undefined) return true;
    // A work copy keeps the times of its sources, so another time shows that the build wrote the page again.
    const isNew = Math.abs(earlier.mtimeMs - (statOf(join(directory, path))?.mtimeMs ?? 0)) >= 1;
    return isNew && git.ignores(resolve(shown, dirname(path)), true);
  };
  return ownFiles(directory)
    .files.map((file) => relative(directory, file))
    .filter((path) => path.endsWith('/index.html') && isWritten(path))
    .toSorted((one, other) => one.split('/').length - other.split('/').length)
    .map(dirname);
}

/**
 * Returns a site whose build has only added files to its pages, such as a style sheet.
 * @param module if it is given, the directory is a site only if its page loads this module
 */
export function siteInPlace(built: Project, module?: string): Site | undefined {
  const directory = pagesDirectory(built.directory, module);
  return directory === undefined ? undefined : { kind: 'site', directory };
}

interface FoundSite extends Finding {
  /**
   * The site's path from the project's directory. If it is undefined, packaging finds the directory that the
   * key `assets` names.
   */
  readonly place: string | undefined;
}

/** The row for a site that needs no build. */
export const staticSite: Row<FoundSite> = {
  kinds: ['site'],
  detect(project) {
    const { directory, request } = project;
    if (typeof request.build === 'string') return undefined;
    const isAsItIs = request.kind === 'site' && !project.mayBuild;
    const site = isAsItIs
      ? (builtSite(project) ?? siteInPlace(project))?.directory
      : siteDirectory(directory);
    if (request.formatKeys?.assets?.directory === undefined) return foundSite(project, site);
    if (site === undefined && project.script('build') !== undefined && !isAsItIs) return undefined;
    return { kind: 'site', reason: 'it has assets, and no server', place: undefined };
  },
  plan: planSite,
};

/**
 * The row for a site whose script for the browser has the usual name of an entry module, such as index.js. It
 * would otherwise be taken for the function's code.
 */
export const pageWithScript: Row<FoundSite> = {
  kinds: ['site'],
  async detect(project) {
    const script = pageScriptOf(project);
    if (script === undefined || (await hasServer(project))) return undefined;
    return foundSite(project, siteDirectory(project.directory, script));
  },
  plan: planSite,
};

function foundSite({ directory }: Project, site: string | undefined): FoundSite | undefined {
  if (site === undefined) return undefined;
  const place = relative(directory, site);
  return { kind: 'site', reason: `it has ${join(place, 'index.html')}`, place };
}

function planSite(_project: Project, { place }: FoundSite): Recipe {
  return {
    name: 'static site',
    steps: NO_STEPS,
    output: { type: 'site', place: place ?? '' },
    files: place === undefined ? 'the assets' : `${place || '.'}/`,
    start: FILE_SERVER,
  };
}

/**
 * The row for a page whose scripts are bundled by a tool such as webpack, which frameworks.ts does not
 * recognize.
 */
export const bundledSite: Row = {
  kinds: ['site'],
  async detect(project) {
    const bundler = BUNDLERS.find((name) => project.packages.has(name));
    if (
      bundler === undefined ||
      !hasPage(project) ||
      !project.mayBuild ||
      project.script('build') === undefined
    )
      return undefined;
    const calls = declaredCalls(project);
    // The project's start command, if it has one, must belong to the bundler or its development server.
    const isOwnLine = calls.length === 0 || calls.some(({ words }) => OF_BUNDLER.test(words.join(' ')));
    if (
      !isOwnLine ||
      hasOtherLanguage(project) ||
      (await hasServer(project, builtSite(project) !== undefined))
    )
      return undefined;
    return { kind: 'site', reason: `package.json lists ${bundler}, and there is no server` };
  },
  plan: async (project) => ({
    name: 'site',
    steps: await nodeSteps(project, { isStatic: true }),
    output: { type: 'built-site' },
    files: 'the built site',
    start: FILE_SERVER,
  }),
};

export function bundledSiteStart(built: Project): Start {
  const site = builtSite(built) ?? siteInPlace(built);
  if (site !== undefined) return site;
  throw invalidPath(
    `${built.shown}: the build left no index.html`,
    'make it write one, or give the start command after "--"',
  );
}
