/** Finds the platform and the programs of this machine. */
import { execFile } from 'node:child_process';
import { accessSync, constants, readdirSync, unwatchFile, watchFile } from 'node:fs';
import { basename, delimiter, resolve } from 'node:path';
import { promisify } from 'node:util';
import type { Machine } from '../lib/machine.ts';

const PROBE_MS = 10_000;

export const OWN_PLATFORM: string = `${process.platform}/${process.arch === 'x64' ? 'amd64' : process.arch}`;

export async function thisMachine(): Promise<Machine> {
  const usual = await new Promise<readonly string[]>((done) => {
    execFile('python3', ['--version'], { cwd: '/', timeout: PROBE_MS }, (_error, output) =>
      done(/\b3\.\d+/.exec(output) ?? []),
    );
  });
  return {
    platform: OWN_PLATFORM,
    node: process.versions.node,
    pythons: [...new Set([...usual, ...namedPythons()])],
  };
}

/**
 * Reports the version of a Node program whenever its file is replaced, as by a package upgrade.
 * @returns a function that stops it
 */
export function watchNode(path: string, everyMs: number, onVersion: (version: string) => void): () => void {
  const probe = async (): Promise<void> => {
    const { stdout } = await promisify(execFile)(path, ['--version'], { cwd: '/' });
    const version = /^v(\d\S+)/.exec(stdout)?.[1];
    if (version !== undefined) onVersion(version);
  };
  // A file that is still being written cannot be started, and changes again.
  const onChange = (): void => void probe().catch(() => undefined);
  watchFile(path, { interval: everyMs, persistent: false }, onChange);
  return () => unwatchFile(path, onChange);
}

/** Starts no Python if a program's name shows the version. @param version such as `3.12` */
export async function hasPython(version: string): Promise<boolean> {
  return namedPythons().includes(version) || (await thisMachine()).pythons.includes(version);
}

function namedPythons(): readonly string[] {
  // A version manager has shims also for the versions that are not selected, and those fail.
  return searchPath()
    .filter((directory) => basename(directory) !== 'shims')
    .flatMap(namesIn)
    .flatMap((name) => /^python(3\.\d+)$/.exec(name)?.[1] ?? []);
}

export function isOnPath(program: string): boolean {
  return findOnPath(program) !== undefined;
}

/** @returns its absolute path */
export function findOnPath(program: string): string | undefined {
  const candidates = searchPath().map((directory) => resolve(directory, program));
  return candidates.find((path) => {
    try {
      accessSync(path, constants.X_OK);
      return true;
    } catch {
      return false;
    }
  });
}

function searchPath(): readonly string[] {
  return (process.env['PATH'] ?? '').split(delimiter).filter(Boolean);
}

export function namesIn(directory: string): readonly string[] {
  try {
    return readdirSync(directory);
  } catch {
    return [];
  }
}
