/** The file `joined` of a data plane, for `/readyz?joined`. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { joinRecordOf } from '../../../src/bin/processes/joined.ts';
import type { DataPlaneFile } from '../../../src/config/data-plane.ts';
import { quiet } from '../system/quiet-logger.ts';

it('a restart remembers a leader only for the configuration that reached it', () => {
  const stateDir = mkdtempSync(join(tmpdir(), 'baton-joined-'));
  onTestFinished(() => rmSync(stateDir, { recursive: true }));
  const started = (cluster: string) => joinRecordOf({ stateDir, cluster } as DataPlaneFile, quiet);
  expect(started('right').hasJoined).toBe(false);
  started('right').record();
  expect(['wrong', 'right'].map((cluster) => started(cluster).hasJoined)).toEqual([false, true]);
});
