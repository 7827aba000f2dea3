/** Static files: a site that needs no build, or the output of one. */
import { existsSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { NO_STEPS } from '../builds/step.ts';
import { pagesDirectory, siteDirectory } from '../formats/site-directory.ts';
import { ownFiles } from '../files/own-files.ts';
import type { Kind, Recipe, Start } from './kind.ts';
import type { Project } from './project.ts';

/** Where builds usually write a site. */
const OUTPUTS = ['dist', 'build', 'out', '_site', '.output/public'];

/** The site that a build has left. @param places to try first */
export function builtSite(built: Project, places: readonly string[] = []): Start | undefined {
  // New pages in a site without a generator are only a part of it.
  const written = places.length === 0 && siteInPlace(built) !== undefined ? [] : writtenPlaces(built);
  const place = [...places, ...OUTPUTS, ...written].find(
    (at) => built.has(`${at}/index.html`) || built.has(`${at}/200.html`),
  );
  return place === undefined ? undefined : { kind: 'site', directory: join(built.directory, place) };
}

/** The directories in which the build has created an index.html, the highest first. */
function writtenPlaces({ directory, shown }: Project): readonly string[] {
  return ownFiles(directory)
    .files.map((file) => relative(directory, file))
    .filter((path) => path.endsWith('/index.html') && !existsSync(join(shown, path)))
    .toSorted((one, other) => one.split('/').length - other.split('/').length)
    .map(dirname);
}

/** A site whose build has only added files to its pages, such as a style sheet. @param module as for `siteRecipe` */
export function siteInPlace(built: Project, module?: string): Start | undefined {
  const directory = pagesDirectory(built.directory, module);
  return directory === undefined ? undefined : { kind: 'site', directory };
}

export const staticSite: Kind = (project) =>
  typeof project.request.build === 'string' ? undefined : siteRecipe(project);

/** @param module a module that would otherwise run as a server. It is a site then only if its page loads that module */
export function siteRecipe(project: Project, module?: string): Recipe | undefined {
  const isNamed = module === undefined && project.request.formatKeys?.assets?.directory !== undefined;
  // Packaging finds the directory that the key `assets` names.
  const site =
    siteDirectory(project.directory, module) ??
    (isNamed && project.script('build') === undefined ? project.directory : undefined);
  if (site === undefined) return undefined;
  const place = relative(project.directory, site);
  return {
    ...{
      name: 'static site',
      reason: isNamed ? 'it has assets, and no server' : `it has ${join(place, 'index.html')}`,
      steps: NO_STEPS,
    },
    ...{ output: isNamed ? 'the assets' : `${place || '.'}/`, start: 'baton’s server for static files' },
    result: (built) => ({ kind: 'site', directory: join(built.directory, place) }),
  };
}
