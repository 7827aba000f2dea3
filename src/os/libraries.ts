/** Finds the C library of this machine, and the shared libraries that it lacks. */
import { execFile } from 'node:child_process';
import { existsSync, readdirSync } from 'node:fs';
import { REPORTED_LIBRARIES, type Libraries } from '../lib/machine.ts';

const PROBE_MS = 10_000;

/** @returns undefined on a system that has no cache of the dynamic linker, such as macOS or NixOS */
export async function thisMachinesLibraries(): Promise<Libraries | undefined> {
  const libc = /^glibc (2\.\d+)/.exec(await outputOf('getconf', 'GNU_LIBC_VERSION'))?.[1];
  if (libc === undefined) {
    const isMusl = existsSync('/etc/alpine-release') && !readdirSync('/lib').includes('libgcompat.so.0');
    return isMusl ? { libc: 'musl', missing: [] } : undefined;
  }
  const cached = new Set((await outputOf('/sbin/ldconfig', '-p')).split(/\s+/));
  if (!cached.has('libc.so.6')) return undefined;
  return { libc, missing: REPORTED_LIBRARIES.filter((name) => !cached.has(name)) };
}

function outputOf(program: string, argument: string): Promise<string> {
  return new Promise((done) => {
    execFile(program, [argument], { timeout: PROBE_MS }, (error, output) => done(error ? '' : output));
  });
}
