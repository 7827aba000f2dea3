/**
 * `/readyz?joined` of a data plane. It serves from its saved tables without a leader, also if a wrong setting
 * keeps it from ever reaching one. The file `joined` tells the cases apart: it has a digest of the version
 * and the configuration that last reached a leader.
 */
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { DataPlaneFile } from '../../config/data-plane.ts';
import type { JoinRecord } from '../../data-plane/config.ts';
import { explain } from '../../lib/errors.ts';
import { writeAtomically } from '../../os/atomic-file.ts';
import type { Logger } from '../../ports/system.ts';
import { batonVersion } from '../version.ts';

export function joinRecordOf(file: DataPlaneFile, logger: Logger): JoinRecord {
  const path = join(file.stateDir, 'joined');
  const digest = createHash('sha256')
    .update(JSON.stringify([batonVersion(), file]))
    .digest('hex');
  const record = {
    hasJoined: recordedIn(path) === digest,
    record(): void {
      if (record.hasJoined) return;
      record.hasJoined = true;
      try {
        writeAtomically(path, digest, { mode: 0o600, isDurable: false });
      } catch (error) {
        logger.warn({ path, error: explain(error) }, 'cannot record that a leader was reached');
      }
    },
  };
  return record;
}

/** Undefined: the file is missing or unreadable. */
function recordedIn(path: string): string | undefined {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return undefined;
  }
}
