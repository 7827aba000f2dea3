/** An upload is acknowledged once a majority holds it. The leader arranges that, also after a change of leadership. */
import type { LeaderView, MemberView } from '../../api/server/backend.ts';
import { BatonError, isBatonError } from '../../lib/errors.ts';
import { Obstacle, until, type Attempt } from '../../lib/waiting.ts';
import type { Clock, Timer } from '../../ports/system.ts';

const RETRY_MS = 20;
/** Long enough for a former leader's own refusal to arrive first. */
const LOOK_EVERY_MS = 100;

/** What this needs of the replica that has the upload. */
export interface UploadedReplica {
  readonly leader: () => LeaderView;
  readonly noLeader: () => BatonError;
  /** As the leader. */
  readonly replicate: () => Promise<void>;
  readonly ask: (leader: MemberView) => Promise<void>;
}

/** @param timeoutMs how long to wait for an unknown or lost leader */
export async function replicateByLeader(
  clock: Clock,
  timeoutMs: number,
  replica: UploadedReplica,
): Promise<void> {
  const attempt = async (): Promise<Attempt<true>> => {
    const leader = replica.leader();
    try {
      if (leader.kind === 'none') throw replica.noLeader();
      await (leader.kind === 'self' ? replica.replicate() : askWhileItLeads(clock, leader.member, replica));
      return true;
    } catch (error) {
      // Narrower than `isTransient`: the leader's own `no-quorum` is final.
      const isLost = (['no-leader', 'not-leader', 'disconnected', 'timeout'] as const).some((code) =>
        isBatonError(error, code),
      );
      if (!isLost) throw error;
      return new Obstacle('', () => error);
    }
  };
  await until(clock, attempt, { everyMs: RETRY_MS, timeoutMs });
}

/** Asks a leader and stops waiting once another one leads. */
async function askWhileItLeads(clock: Clock, member: MemberView, replica: UploadedReplica): Promise<void> {
  let timer: Timer | undefined;
  const overtaken = new Promise<never>((_resolve, reject) => {
    const look = (): void => {
      const leader = replica.leader();
      const isOther = leader.kind === 'self' || (leader.kind === 'other' && leader.member.id !== member.id);
      if (isOther) reject(new BatonError('disconnected', `replica ${member.id} is no longer the leader`));
      else timer = clock.after(LOOK_EVERY_MS, look);
    };
    timer = clock.after(LOOK_EVERY_MS, look);
  });
  try {
    await Promise.race([replica.ask(member), overtaken]);
  } finally {
    timer?.cancel();
  }
}
