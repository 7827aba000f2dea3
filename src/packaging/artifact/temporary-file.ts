/** The place of a command's large temporary files: artifacts, and backups of them. */
import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { BatonError } from '../../lib/errors.ts';
import { largeTemporaryDirectory } from '../../os/temporary.ts';

type Content = 'artifact' | 'backup';

export function temporaryPath(content: Content): string {
  return join(largeTemporaryDirectory(), `baton-${content}-${randomUUID()}`);
}

export function writeFailure(content: Content, cause: unknown, room = 'enough space'): BatonError {
  return new BatonError('io', `cannot write the ${content} to ${largeTemporaryDirectory()}`, {
    hint: `set TMPDIR to a directory on a disk with ${room}`,
    cause,
  });
}
