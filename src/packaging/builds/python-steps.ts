/**
 * Installs the packages of a Python project for the workers' interpreter. A real virtual environment names this machine's interpreter by
 * its path, so the result only looks like one: its `bin/python` is a script that starts the worker's `python3.N` with the packages.
 */
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { OWN_PLATFORM } from '../../os/machine.ts';
import type { Project } from '../kinds/project.ts';
import { entriesOf, ownFiles } from '../files/own-files.ts';
import { pythonVersion } from '../interpreters/wishes.ts';
import { pythonEnvironment } from '../python/python.ts';
import { headOf, invalidPath } from '../files/source.ts';
import { collectStaticStep } from './django.ts';
import { PIP_ENV } from './pip-settings.ts';
import { runsOnHost } from './python-on-host.ts';
import {
  includedFiles,
  namesOf,
  PYTHON_LOCKS,
  PYTHON_MANIFESTS,
  requirementsOf,
} from './python-requirements.ts';
import {
  NO_STEPS,
  type PythonPackagesStep,
  type PythonServersStep,
  type PythonTarget,
  type Step,
  type Steps,
  type WorkCopy,
} from './step.ts';
import { toolPath, UV } from './tools.ts';

const UV_PLATFORMS: Readonly<Record<string, string>> = {
  'linux/amd64': 'x86_64-manylinux_2_28',
  'linux/arm64': 'aarch64-manylinux_2_28',
};
const HINT = 'fix the cause in its output below; if the workers have these packages, add --no-build';
const UV_ENV = { UV_PYTHON_DOWNLOADS: 'never', UV_LINK_MODE: 'copy' };

export interface PythonNeeds {
  /** Packages that start the application; they are added unless the project lists them. */
  readonly servers?: readonly string[];
  /** The command that starts it without a build. */
  readonly line?: string;
}

/**
 * No steps if the project lists no packages, has an environment of its own, or runs with this machine's packages.
 * @throws BatonError `invalid-argument` if the workers have no fitting Python
 */
export async function pythonSteps(
  project: Project,
  { servers = [], line = '' }: PythonNeeds = {},
): Promise<Steps> {
  const { directory, shown, isBuildAsked } = project;
  if (!project.mayBuild || (!isBuildAsked && pythonEnvironment(directory) !== undefined)) return NO_STEPS;
  const requirements = requirementsOf(directory);
  if (requirements === undefined) return NO_STEPS;
  const names = namesOf(requirements);
  if (!isBuildAsked && runsOnHost(project, requirements, line)) return NO_STEPS;
  // The registry may have an unrelated package of the same name.
  if (requirements.elsewhere.length > 0)
    throw invalidPath(
      `${shown}: pyproject.toml takes ${requirements.elsewhere.join(', ')} from a source that baton cannot install from`,
      'install the project into .venv, with uv sync or with python3 -m venv .venv && poetry install, and deploy again',
    );
  const { workers } = await project.surroundings();
  let chosen: ReturnType<typeof pythonVersion>;
  try {
    chosen = pythonVersion(shown, directory, workers.pythons);
  } catch (error) {
    // Optional imports are no reason to refuse a project that runs as it is.
    if (!isBuildAsked && runsOnHost(project, requirements, line, 'requiredImports')) return NO_STEPS;
    throw error;
  }
  const { version, note } = chosen;
  const hint =
    note === undefined
      ? HINT
      : `${note}; put it on their PATH and restart them, or fix the cause in the output below`;
  const target = targetOf(version, workers.platform, requirements.source === 'uv.lock', hint);
  const tool = target.usesUv ? 'uv pip' : 'pip';
  const added = servers.filter((name) => !names.includes(name));
  const { source, lines, constraints, locals } = requirements;
  const isFile = source === 'requirements.txt';
  const main: Step = {
    action: 'python-packages',
    shown: `${tool} install ${isFile ? '-r' : 'the packages of'} ${source}, for Python ${version}`,
    target,
    source,
    lines,
    constraints,
    isUsual: version === workers.pythons[0],
  };
  const server: Step = {
    action: 'python-servers',
    shown: `${tool} install ${added.join(' ')}`,
    target,
    packages: added,
  };
  return {
    install: added.length === 0 ? [main] : [main, server],
    inputs: [
      ...[...PYTHON_MANIFESTS, ...PYTHON_LOCKS].map((name) => join(directory, name)),
      ...includedFiles(join(directory, 'requirements.txt')),
      ...locals.flatMap((path) => [path, ...ownFiles(path).files]),
    ],
    outside: locals,
    notes: note === undefined ? [] : [note],
    // pyenv would select that version, here and on a worker, and fail if it is missing.
    withheld: [join(directory, '.python-version')],
    build: project.has('manage.py') && names.includes('django') ? [collectStaticStep] : [],
  };
}

export async function installPythonPackages(step: PythonPackagesStep, copy: WorkCopy): Promise<void> {
  const { target, source, lines, constraints, isUsual } = step;
  const installer = new Installer(target);
  await rm(join(copy.directory, '.venv'), { recursive: true, force: true });
  const [file, pins] = [join(copy.scratch, 'requirements.txt'), join(copy.scratch, 'constraints.txt')];
  writeFileSync(file, lines.join('\n'));
  writeFileSync(pins, constraints.join('\n'));
  if (source === 'uv.lock')
    await installer.uv(copy, [
      'export',
      '--quiet',
      '--frozen',
      '--no-dev',
      '--no-emit-project',
      '--no-editable',
      '-o',
      file,
    ]);
  await installer.install(copy, [
    '-r',
    source === 'requirements.txt' ? source : file,
    ...(constraints.length > 0 ? ['-c', pins] : []),
  ]);
  writeEnvironment(copy.directory, target.version, isUsual);
}

export async function installPythonServers(
  { target, packages }: PythonServersStep,
  copy: WorkCopy,
): Promise<void> {
  const missing = packages.filter((name) => !existsSync(join(siteOf(copy.directory, target.version), name)));
  if (missing.length > 0) await new Installer(target).install(copy, missing);
}

/** pip where it can install for the workers, and else uv, which can for any platform. */
function targetOf(version: string, platform: string, hasUvLock: boolean, hint: string): PythonTarget {
  const probe = ['-c', 'import importlib.util as u; print(bool(u.find_spec("pip")))'];
  const { status, stdout } = spawnSync(`python${version}`, probe, { cwd: '/', encoding: 'utf8' });
  const isNative = platform === OWN_PLATFORM && status === 0;
  return { version, platform, isNative, usesUv: hasUvLock || !isNative || !stdout.startsWith('True'), hint };
}

class Installer {
  readonly #target: PythonTarget;

  constructor(target: PythonTarget) {
    this.#target = target;
  }

  install(copy: WorkCopy, words: readonly string[]): Promise<void> {
    const install = ['install', ...words, '--target', siteOf('.', this.#target.version)];
    if (!this.#target.usesUv)
      return copy.run([this.#python, '-m', 'pip', ...install], { env: PIP_ENV, hint: this.#target.hint });
    const platform = UV_PLATFORMS[this.#target.platform] ?? this.#target.platform;
    const target = this.#target.isNative
      ? ['--python', this.#python, '--compile-bytecode']
      : [
          '--python',
          'python3',
          '--python-version',
          this.#target.version,
          ...(this.#target.platform === OWN_PLATFORM ? [] : ['--python-platform', platform]),
        ];
    return this.uv(copy, ['pip', ...install, ...target]);
  }

  async uv(copy: WorkCopy, words: readonly string[]): Promise<void> {
    const program = await toolPath(UV, copy);
    await copy.run([program, ...words], { env: UV_ENV, hint: this.#target.hint });
  }

  get #python(): string {
    return `python${this.#target.version}`;
  }
}

function siteOf(directory: string, version: string): string {
  return join(directory, `.venv/lib/python${version}/site-packages`);
}

/** @param isUsual it is the version of the workers' `python3` */
function writeEnvironment(directory: string, version: string, isUsual: boolean): void {
  const [site, bin] = [siteOf(directory, version), join(directory, '.venv/bin')];
  for (const path of [site, bin]) mkdirSync(path, { recursive: true });
  for (const { name } of entriesOf(join(site, 'bin')).filter((entry) => entry.isFile())) {
    const file = join(site, 'bin', name);
    // pip writes the second form where the interpreter's path is long.
    const first = /^#!(?:.*python.*|\/bin\/sh\n'''exec'.*\n' ''')/;
    const content = first.test(headOf(file, 1_024))
      ? readFileSync(file, 'utf8').replace(first, '#!/usr/bin/env python')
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
    'import os, site\nsite.addsitedir(os.path.dirname(__file__))\n',
  );
  if (existsSync(join(directory, 'src'))) writeFileSync(join(site, 'project.pth'), '../../../../src\n');
  writeFileSync(join(directory, '.venv/pyvenv.cfg'), `version = ${version}\n`);
}
