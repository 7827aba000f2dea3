/**
 * Chooses the path of a command's large temporary file, and creates the error for a failure to write it. Such
 * files are artifacts (archive-file.ts) and downloaded backups (backup-download.ts).
 */
import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { BatonError } from '../../lib/errors.ts';
import { largeTemporaryDirectory } from '../../os/temporary.ts';

type Content = 'artifact' | 'backup';

export function temporaryPath(content: Content): string {
  return join(largeTemporaryDirectory(), `baton-${content}-${randomUUID()}`);
}

/**
 * Creates the error for a failed write.
 * @param room the words by which the hint describes the free space that is needed
 */
export function writeFailure(content: Content, cause: unknown, room = 'enough space'): BatonError {
  return new BatonError('io', `cannot write the ${content} to ${largeTemporaryDirectory()}`, {
    hint: `set TMPDIR to a directory on a disk with ${room}`,
    cause,
  });
}
