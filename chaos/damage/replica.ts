/** A replica leads, and writes the same backup as a sound one. */
import { existsSync } from 'node:fs';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { contentWithoutAudit } from '../../cluster/testbed/backup-content.ts';
import { concurrently } from '../../cluster/testbed/concurrently.ts';
import type { HostMachine } from '../../cluster/testbed/hosts/machine.ts';
import { PATIENCE_MS, type HostStage } from '../hosts/stage.ts';
import type { Role, Scene } from './role.ts';

/** A replica writes its first snapshot after this many. */
const COMMANDS = 10_000;
const IN_FLIGHT = 64;

/** @returns the failure, or an empty text */
export async function lead({ api }: HostStage, { replica }: HostMachine): Promise<string> {
  const leads = async (): Promise<boolean> =>
    (await api.call('getStatus', { brief: true })).leader === replica;
  if (!(await leads())) await api.call('transferLeadership', { to: replica });
  return (await leads()) ? '' : `${replica} does not lead`;
}

async function* backupOf({ testbed }: HostStage, host: HostMachine): AsyncGenerator<Uint8Array> {
  const client = testbed.client(PATIENCE_MS, [host]);
  try {
    for await (const { data } of client.stream('backup', {}, AbortSignal.timeout(PATIENCE_MS))) yield data;
  } finally {
    client.close();
  }
}

/** Undefined: the file cannot be restored. */
async function contentOf(backup: AsyncIterable<Uint8Array>): Promise<Buffer | undefined> {
  const directory = await mkdtemp(join(tmpdir(), 'baton-backup-'));
  const file = join(directory, 'backup');
  try {
    await writeFile(file, backup);
    return await contentWithoutAudit(file).catch(() => undefined);
  } finally {
    await rm(directory, { recursive: true });
  }
}

export async function replicaRole({ stage, victim, other, onSpread }: Scene): Promise<Role> {
  // Distinct requests would make the state larger, and delay the snapshot tenfold.
  const quota = { prefix: 'filler-', sandboxes: 1, unlimited: [], requestId: await stage.api.newRequestId() };
  await concurrently(Array.from({ length: COMMANDS }).keys(), IN_FLIGHT, () =>
    stage.api.call('setQuota', quota),
  );
  await stage.until('the replica has a snapshot', () => existsSync(join(victim.directory, 'log/snapshot')));
  return {
    endings: ['killed'],
    async probe() {
      const failure = await lead(stage, victim.host);
      if (failure !== '') return failure;
      const sound = await contentOf(backupOf(stage, other));
      const probed = await contentOf(backupOf(stage, victim.host));
      // A later good backup does not make up for it.
      if (sound === undefined || probed?.equals(sound) !== true)
        onSpread(`a backup of ${victim.host.replica} differs from that of ${other.replica}`);
      return '';
    },
    probeOthers: () => lead(stage, other),
  };
}
