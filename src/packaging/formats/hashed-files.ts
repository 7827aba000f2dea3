/** Chooses the files of a site that browsers may keep for a year: those that a build has named by their content. */
import { basename } from 'node:path';
import { hasHashedName, isHashedEntry } from '../../lib/hashed-name.ts';
import { contains } from '../files/left-out.ts';
import { ownFiles } from '../files/own-files.ts';
import { readPage, targetOf } from './page.ts';
import type { SiteOrigin } from './site-origin.ts';

/** @param files their sources, by name */
export function hashedFiles(files: ReadonlyMap<string, string>, origin: SiteOrigin): ReadonlySet<string> {
  const candidates = [...files.keys()].filter((name) => hasHashedName(`/${name}`));
  if (candidates.length === 0) return new Set();
  const index = files.get('index.html') ?? files.get('200.html');
  const links = index === undefined ? [] : readPage(index).links;
  // A build that ran elsewhere shows in its first page.
  const isBuilt = links.some((link) => isHashedEntry(`/${targetOf(link)?.path ?? ''}`));
  // A person has named the files that a build only copies.
  const sourceNames = new Set(
    ownFiles(origin.home)
      .files.filter((file) => !contains(origin.directory, file))
      .map((file) => basename(file)),
  );
  return new Set(
    candidates.filter((name) => (isBuilt || origin.isGenerated(name)) && !sourceNames.has(basename(name))),
  );
}
