/**
 * Makes installed packages independent of this machine. A real virtual environment names its interpreter by its path, so the result only
 * looks like one: its `bin/python` is a script that starts the worker's `python3.N` with the packages.
 */
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { entriesOf, ownFiles } from '../files/own-files.ts';
import { headOf } from '../files/source.ts';
import { scriptSource } from '../python/scripts.ts';

const OF_MACHINE = /^(?:(?:de)?activate(?:\.\w+|_this\.py)?|pydoc\.bat|python[\d.]*|\u{1D70B}thon)$/iu;
/** pip writes the second form where the interpreter's path is long. */
export const FIRST_LINE: RegExp = /^#!(?:.*python.*|\/bin\/sh\n'''exec'.*\n' ''')/;

export function siteOf(directory: string, version: string): string {
  return join(directory, `.venv/lib/python${version}/site-packages`);
}

/** `isUsual`: it is the version of the workers' `python3`. `isIsolated`: the packages of the machine are not seen. */
export function writeEnvironment(
  directory: string,
  version: string,
  { isUsual, isIsolated }: { readonly isUsual: boolean; readonly isIsolated: boolean },
): void {
  const [site, bin] = [siteOf(directory, version), join(directory, '.venv/bin')];
  for (const path of [site, bin]) mkdirSync(path, { recursive: true });
  // A real environment has links to this machine's interpreter, and scripts that name its own path.
  for (const { name } of entriesOf(bin).filter((entry) => OF_MACHINE.test(entry.name)))
    rmSync(join(bin, name));
  const others = entriesOf(join(directory, '.venv/lib')).filter(
    ({ name }) => name.startsWith('python3.') && name !== `python${version}`,
  );
  for (const name of ['lib64', ...others.map((other) => `lib/${other.name}`)])
    rmSync(join(directory, '.venv', name), { recursive: true, force: true });
  for (const from of [bin, join(site, 'bin')])
    for (const { name } of entriesOf(from).filter((entry) => entry.isFile())) {
      const file = join(from, name);
      const content = FIRST_LINE.test(headOf(file, 1_024))
        ? readFileSync(file, 'utf8').replace(FIRST_LINE, '#!/usr/bin/env python')
        : readFileSync(file);
      writeFileSync(join(bin, name), content, { mode: 0o755 });
    }
  rmSync(join(site, 'bin'), { recursive: true, force: true });
  // The sources of translations are a quarter of Django's files. Only their compiled forms are read.
  for (const file of ownFiles(site).files) if (/\/LC_MESSAGES\/[^/]+\.po$/.test(file)) rmSync(file);
  // A version manager's shim fails for a version that is not selected, and may come first on the PATH.
  const search = `IFS=:; for at in $PATH; do [ "\${at##*/}" != shims ] && [ -x "$at/$python" ] && python=$at/$python && break; done`;
  const launcher = `#!/bin/sh
here=$(cd "\${0%/*}/.." && pwd)
python=python${version}
${isUsual ? '' : search}
PYTHONPATH="\${PYTHONPATH:+$PYTHONPATH:}$here/lib/python${version}/site-packages" exec "$python" "$@"
`;
  for (const name of ['python', 'python3']) writeFileSync(join(bin, name), launcher, { mode: 0o755 });
  // Python reads .pth files only in site directories. The project's own package is not installed, so its src/ is added.
  writeFileSync(
    join(site, 'sitecustomize.py'),
    `${isIsolated ? scriptSource('without_other_sites.py') : ''}import os, site\nsite.addsitedir(os.path.dirname(__file__))\n`,
  );
  if (existsSync(join(directory, 'src'))) writeFileSync(join(site, 'project.pth'), '../../../../src\n');
  writeFileSync(join(directory, '.venv/pyvenv.cfg'), `version = ${version}\n`);
}
