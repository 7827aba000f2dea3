/**
 * Compares backups of one state. Their files differ, because each backup and each restore adds to the audit
 * list.
 */
import { open } from 'node:fs/promises';
import { readBackup } from '../../src/api/client/client-restore.ts';
import { entriesOf } from '../../src/api/client/restore-check.ts';

/** All entries and artifacts of a backup, without the audit list. @throws BatonError `damaged` */
export async function contentWithoutAudit(path: string): Promise<Buffer> {
  const file = await open(path);
  try {
    const contents = await readBackup(file.fd, path, () => undefined);
    const { dataKeys, artifacts } = contents;
    const extents = [dataKeys?.entry ?? [], entriesOf({ ...contents, audit: [] }), [...artifacts.values()]];
    return Buffer.concat(extents.flat().map((extent) => extent.subarray()));
  } finally {
    await file.close();
  }
}
