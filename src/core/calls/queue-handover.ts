/**
 * The queue of asynchronous calls is a JetStream stream, which one of the NATS servers leads. This file
 * decides whether that server is so slow that it should hand over to another. baton's leader surveys the
 * servers in rounds of health requests (store-leader.ts). A NATS server holds the stream's locks while it
 * syncs, and needs them to report its health, so the time of that report shows both a slow disk and slow
 * links.
 *
 *   QH1  Servers are compared within one round, so a pause of the observer makes none of them late.
 *   QH2  A majority must be prompt. Otherwise the observer's own links may be the bad ones.
 *   QH3  The leader of a stream that stores many records may be later.
 *   QH4  It must be late at the beginning and at the end of the survey, because a pause that is over is no
 *        reason to hand over.
 */
import { limits } from '../../lib/limits.ts';
import { majorityOf } from '../raft/membership.ts';

/**
 * A response is late if it comes this long after the first one of its round. `busy` applies to a stream that
 * stores many records a second, whose leader may take longer (QH3).
 */
const LATE_MS = { usual: 100, busy: 500 } as const;
/** The stream's leader counts as slow if it is late in this share of the rounds. */
const SICK_SHARE = 0.25;
/**
 * A follower counts as prompt if the stream's leader is late this many times as often, or if it is rarely
 * late.
 */
const MUCH_WORSE = 4;
const BUSY_RECORDS_PER_SECOND = 100;
/** The wait after a request that has not moved the leadership. */
const RETRY_MS = 10_000;

export interface HealthRound {
  /** The server through which the others were asked. */
  readonly through: string;
  /** The response time of each server, except those that are silent or report a failed write. */
  readonly responseMs: ReadonlyMap<string, number>;
}

export interface QueueSurvey {
  readonly leader: string;
  readonly followers: readonly string[];
  /** The followers from which the stream's leader has had no message lately. */
  readonly silent: readonly string[];
  readonly rounds: readonly HealthRound[];
  readonly recordsPerSecond: number;
}

export interface QueueHandover {
  readonly from: string;
  readonly to: string;
  readonly cause: string;
}

/**
 * Whether a server responded much later than the fastest one of the same round. A pause of the observer
 * delays all alike (QH1).
 */
function isLate(server: string, { responseMs }: HealthRound, lateMs: number): boolean {
  const ms = responseMs.get(server);
  return ms === undefined || ms >= Math.min(...responseMs.values()) + lateMs;
}

/** Returns the handover to request, or undefined if the stream should keep its leader. */
export function queueHandover(survey: QueueSurvey): QueueHandover | undefined {
  const { leader, followers, silent, rounds, recordsPerSecond } = survey;
  const lateMs = recordsPerSecond < BUSY_RECORDS_PER_SECOND ? LATE_MS.usual : LATE_MS.busy;
  const lateShare = (server: string, of = rounds): number =>
    of.filter((round) => isLate(server, round, lateMs)).length / of.length;
  const prompt = followers.filter(
    (server) => MUCH_WORSE * lateShare(server) <= Math.max(SICK_SHARE, lateShare(leader)),
  );
  if (prompt.length < majorityOf(followers.length + 1)) return undefined;
  const current = prompt.filter((server) => !silent.includes(server));
  // If the stream's leader gets no messages from a prompt follower, their link is broken. The new leader is
  // then the server through which the survey was made, because only that one is known to reach the others.
  const near = current.find((server) => rounds.every(({ through }) => through === server));
  const missed = prompt.find((server) => silent.includes(server));
  if (near !== undefined && missed !== undefined)
    return { from: leader, to: near, cause: `does not reach ${missed}` };
  const to = near ?? current[0];
  const quarter = Math.ceil(rounds.length / 4);
  const ends = [rounds.slice(0, quarter), rounds.slice(-quarter)];
  const isSick = lateShare(leader) >= SICK_SHARE && ends.every((end) => lateShare(leader, end) > 0);
  return isSick && to !== undefined
    ? { from: leader, to, cause: 'has a slow disk or slow links' }
    : undefined;
}

/** Allows one handover in `limits.handoverPauseMs`. A request that had no effect may be repeated sooner. */
export class QueueHandoverPace {
  #last = { from: '', atMs: Number.NEGATIVE_INFINITY };

  /** Whether a handover may be requested now, while this server leads. */
  allows(leader: string, nowMs: number): boolean {
    return nowMs - this.#last.atMs >= (leader === this.#last.from ? RETRY_MS : limits.handoverPauseMs);
  }

  asked(from: string, atMs: number): void {
    this.#last = { from, atMs };
  }
}
