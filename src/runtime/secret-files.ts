/**
 * Some secret files are private to the sandbox's user, so a function that drops its privileges must take them
 * along.
 */
import { chownSync, statSync } from 'node:fs';
import { process } from './node-globals.ts';

function isPrivate(file: string): boolean {
  const stat = statSync(file, { throwIfNoEntry: false });
  return stat !== undefined && (stat.mode & 0o004) === 0;
}

/**
 * Makes `process.setuid` and `process.seteuid` give the private ones of these files to the new user first.
 */
export function keepSecretFiles(files: readonly string[]): void {
  const { geteuid, seteuid, setuid } = process;
  if (files.length === 0 || !geteuid || !seteuid || !setuid) return;
  const afterHandOver =
    (change: typeof setuid) =>
    (user: number | string): void => {
      if (geteuid() === 0) {
        // The user may be a name, which Node has no other way to look up.
        seteuid(user);
        const uid = geteuid();
        seteuid(0);
        for (const file of files.filter(isPrivate)) chownSync(file, uid, -1);
      }
      change(user);
    };
  process.setuid = afterHandOver(setuid);
  process.seteuid = afterHandOver(seteuid);
}
