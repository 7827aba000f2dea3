/**
 * Replicas of two versions side by side: they are upgraded one after the other, and one is downgraded too
 * late.
 */
import { explain, isBatonError } from '../../src/lib/errors.ts';
import type { Play } from '../play.ts';
import { nameOf, programOf } from '../versions.ts';
import { equalHashes } from '../views.ts';

const FOLLOW_TIMEOUT_MS = 30_000;
const GONE_TIMEOUT_MS = 10_000;
const REFUSAL = 'not every replica has reported support for this request yet';
const HALT = /entry \d+ cannot be applied by this version/;

/**
 * From version n + 1 to n + 2. The first upgraded replica leads, and knows a command that the others do not:
 * it must not propose it before all are upgraded. After it has, a replica that returns with the old version
 * must stop at that command.
 */
export async function upgradeReplicas(play: Play, n: number): Promise<void> {
  const { stage } = play;
  const [before, version] = [n + 1, n + 2];
  const ids = stage.ids('replica');
  const [first = '', ...others] = ids.map((_, i) => ids[(i + n) % ids.length] ?? '');
  await upgrade(play, first, version);
  await demandRefusal(play, first, nameOf(version, 'early'));
  for (const id of others) await upgrade(play, id, version);
  await useNewCommand(play, first, nameOf(version, 'late'));
  await takeBack(play, others[0] ?? '', before, version);
}

async function upgrade(play: Play, id: string, version: number): Promise<void> {
  const { stage } = play;
  stage.install(id, await programOf(stage.directory, version));
  await play.fault('upgrade', id, async () => {
    const pid = await stage.stop(id);
    return `pid ${pid} exited, restarted with version ${version} as ${await stage.start(id)}`;
  });
  await stage.untilWhole(FOLLOW_TIMEOUT_MS);
  const { ok, what } = await equalHashes(stage);
  if (!ok) throw new Error(`after the upgrade of ${id}: ${what}`);
}

/** @returns its term */
async function lead({ stage }: Play, id: string): Promise<number> {
  return stage.until(`${id} leads`, FOLLOW_TIMEOUT_MS, async () => {
    const leader = await stage.leader();
    if (leader?.id === id) return leader.term;
    // Refused while the replica is behind: repeated.
    await stage.api.call('transferLeadership', { to: id }).catch((error: unknown) => {
      if (!isBatonError(error)) throw error;
    });
    return undefined;
  });
}

/** Only the leader knows the command: it must refuse the request, and propose nothing. */
async function demandRefusal(play: Play, id: string, name: string): Promise<void> {
  const { stage } = play;
  await stage.until(`a response from ${id} to the deletion of ${name}`, FOLLOW_TIMEOUT_MS, async () => {
    await play.deploy([name], { min: 0 });
    const term = await lead(play, id);
    if (!(await isDeleted(play, name))) return true;
    // On a busy machine another leader may have been elected, which uses the old command.
    const leader = await stage.leader();
    if (leader?.id !== id || leader.term !== term) return false;
    throw new Error(`${name} was deleted by a command that not every replica knows`);
  });
}

async function useNewCommand(play: Play, id: string, name: string): Promise<void> {
  await play.deploy([name], { min: 0 });
  await lead(play, id);
  // The others may not have announced their version yet.
  await play.stage.until('the new command', FOLLOW_TIMEOUT_MS, () => isDeleted(play, name));
}

/** False: refused, because not every replica is known to understand it. */
async function isDeleted({ stage }: Play, name: string): Promise<boolean> {
  try {
    await stage.api.deleteFunction(name);
    return true;
  } catch (error) {
    if (explain(error).includes(REFUSAL)) return false;
    throw error;
  }
}

/**
 * With the old version it must stop at the command that it does not know; with the new one it must continue
 * from there.
 */
async function takeBack(play: Play, id: string, before: number, version: number): Promise<void> {
  const { stage } = play;
  await play.fault('downgrade', id, async () => {
    await stage.stop(id);
    const mark = stage.logMark(id);
    stage.install(id, await programOf(stage.directory, before));
    try {
      stage.launch(id);
      stage.expectEnd(id);
      await stage.untilGone(id, GONE_TIMEOUT_MS);
    } finally {
      stage.install(id, await programOf(stage.directory, version));
    }
    const [halt] = HALT.exec(stage.logSince(id, mark)) ?? [];
    if (halt === undefined) throw new Error(`it exited for another reason: ${stage.logEnd(id)}`);
    return `${halt}; restarted with version ${version} as ${await stage.start(id)}`;
  });
  await stage.untilWhole(FOLLOW_TIMEOUT_MS);
}
