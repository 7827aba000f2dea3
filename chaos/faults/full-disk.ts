/**
 * The disk of a leader fills up. The leader must stop at the refused write, and another replica must lead. It
 * must not start on the full disk; once there is space, it must start with its log intact.
 */
import { BatonError } from '../../src/lib/errors.ts';
import type { Stage } from '../stage.ts';
import { smallSpace } from './space.ts';

const STEP_DOWN_TIMEOUT_MS = 30_000;
const LEAD_TIMEOUT_MS = 20_000;
const REJOIN_TIMEOUT_MS = 30_000;

/** @returns what shows that it happened */
export async function fillDisk(stage: Stage, id: string): Promise<string> {
  await stage.kill(id);
  const space = await smallSpace(stage.replica(id), stage.signal);
  try {
    const pid = await stage.start(id, space.wrap);
    await untilLeads(stage, id);
    const mark = stage.logMark(id);
    stage.expectEnd(id);
    const filled = space.fill(pid);
    await stage.untilGone(id, STEP_DOWN_TIMEOUT_MS);
    demandLog(stage, id, mark, space.error);
    const successor = await stage.until('another leader', LEAD_TIMEOUT_MS, () => stage.leader());

    const again = stage.logMark(id);
    stage.launch(id, space.wrap);
    stage.expectEnd(id);
    await stage.untilGone(id, STEP_DOWN_TIMEOUT_MS);
    demandLog(stage, id, again, space.error);

    space.free();
    const freed = stage.logMark(id);
    await stage.start(id, space.wrap);
    await stage.until(`${id} votes again`, REJOIN_TIMEOUT_MS, async () => {
      return (await stage.status(id))?.voter === true;
    });
    if (stage.logSince(id, freed).includes('starting as a non-voter'))
      throw new BatonError('damaged', `${id}: the full disk damaged its log: ${stage.logEnd(id)}`);
    await stage.kill(id);
    space.settle();
    await stage.start(id);
    return `${space.error} twice with ${filled}; ${successor.id} led instead`;
  } finally {
    space.close();
  }
}

async function untilLeads(stage: Stage, id: string): Promise<void> {
  await stage.until(`${id} leads`, LEAD_TIMEOUT_MS, async () => {
    const leader = await stage.leader();
    if (leader?.id === id) return true;
    const { client } = stage.replica(leader?.id ?? id);
    await client.call('transferLeadership', { to: id }, 2_000).catch(() => undefined);
    return false;
  });
}

function demandLog(stage: Stage, id: string, mark: number, text: string): void {
  if (stage.logSince(id, mark).includes(text)) return;
  throw new BatonError('io', `${id} exited, but not because of a failed write: ${stage.logEnd(id)}`);
}
