/**
 * Gets the leader to copy an uploaded artifact to a majority, for intake.ts on the replica that received it.
 * If leadership changes meanwhile, the next leader is asked, so the client need not repeat the upload.
 */
import type { LeaderView, MemberView } from '../../api/server/backend.ts';
import { BatonError, isBatonError } from '../../lib/errors.ts';
import { Obstacle, until, type Attempt } from '../../lib/waiting.ts';
import type { Clock, Timer } from '../../ports/system.ts';

const RETRY_MS = 20;
/**
 * The interval at which `unless` checks for an obstacle, such as a new leader. It is long enough that a
 * former leader which still responds can send its own refusal first.
 */
const LOOK_EVERY_MS = 100;

/** The operations of the replica that has the upload. */
export interface UploadedReplica {
  readonly leader: () => LeaderView;
  readonly noLeader: () => BatonError;
  /** Copies the artifact to a majority, if this replica is the leader. */
  readonly replicate: () => Promise<void>;
  readonly ask: (leader: MemberView) => Promise<void>;
}

/**
 * Resolves once a leader has copied the artifact to a majority.
 * @param timeoutMs how long to wait for an unknown or lost leader
 */
export async function replicateByLeader(
  clock: Clock,
  timeoutMs: number,
  replica: UploadedReplica,
): Promise<void> {
  const attempt = async (): Promise<Attempt<true>> => {
    const leader = replica.leader();
    try {
      if (leader.kind === 'none') throw replica.noLeader();
      const replicate = leader.kind === 'self' ? replica.replicate : () => replica.ask(leader.member);
      await unless(clock, replicate, () => successionOf(leader, replica.leader()));
      return true;
    } catch (error) {
      // Only a lost leader is a reason to try again. `isTransient` would also accept `no-quorum`, but that is
      // the leader's final result.
      const isLost = (['no-leader', 'not-leader', 'disconnected', 'timeout'] as const).some((code) =>
        isBatonError(error, code),
      );
      if (!isLost) throw error;
      return new Obstacle('', () => error);
    }
  };
  await until(clock, attempt, { everyMs: RETRY_MS, timeoutMs });
}

const idOf = (leader: LeaderView): string => (leader.kind === 'other' ? leader.member.id : '');

/**
 * Returns an error once another replica leads than the one that was asked. That ends the wait, because a
 * leader on a host without power, or with a hung disk, never responds.
 */
function successionOf(asked: LeaderView, present: LeaderView): BatonError | undefined {
  if (present.kind === 'none' || idOf(present) === idOf(asked)) return undefined;
  return new BatonError('disconnected', 'the leader changed during the upload');
}

/** Waits for the work, but stops waiting once there is an obstacle, and rejects with that. */
export async function unless<T>(
  clock: Clock,
  work: () => Promise<T>,
  obstacle: () => BatonError | undefined,
): Promise<T> {
  const early = obstacle();
  if (early !== undefined) throw early;
  let timer: Timer | undefined;
  const abandoned = new Promise<never>((_resolve, reject) => {
    const look = (): void => {
      const error = obstacle();
      if (error === undefined) timer = clock.after(LOOK_EVERY_MS, look);
      else reject(error);
    };
    timer = clock.after(LOOK_EVERY_MS, look);
  });
  try {
    return await Promise.race([work(), abandoned]);
  } finally {
    timer?.cancel();
  }
}
