/** The files of a running cluster. Its processes rename and remove files and directories at any time. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

export function filesIn(directory: string): Buffer[] {
  return readdirSync(directory, { withFileTypes: true }).flatMap((entry) => {
    const path = join(directory, entry.name);
    if (entry.isDirectory()) return unlessGone(() => filesIn(path)) ?? [];
    return entry.isFile() ? (unlessGone(() => readFileSync(path)) ?? []) : [];
  });
}

function unlessGone<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    throw error;
  }
}
