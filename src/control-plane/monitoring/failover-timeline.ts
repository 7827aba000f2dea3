/**
 * Records when the replica that wins a term reached each stage of the failover, from the hint that the leader
 * is gone to the first cold start. The replica and the leader's services report the stages. The summary is
 * logged for operators, who ask why a failover took so long, and for the benchmark. Times are of this
 * machine's monotonic clock.
 */
import type { RaftStatus } from '../../core/raft/types.ts';
import type { Clock } from '../../ports/system.ts';

/**
 * How the replica learned that the leader is gone: NATS reported a closed connection, or a probe had no
 * responders.
 */
export type HintSource = 'advisory' | 'probe';
/**
 * The cause of an election. It is `timeout` if there was no hint, and `transfer` if the leader handed
 * leadership over.
 */
type Cause = HintSource | 'timeout' | 'transfer';

/** The wording of each cause in the `leading` event. */
export const CAUSES: Readonly<Record<Cause, string>> = {
  advisory: 'the previous leader disconnected from NATS',
  probe: 'a failed probe of the previous leader',
  timeout: 'a heartbeat timeout',
  transfer: 'a leadership transfer',
};

/**
 * The stages of a failover:
 * - `gone`: the hint has arrived, or the first campaign has begun without one.
 * - `campaign`, `candidacy`: PreVotes are requested, and then votes.
 * - `own-vote`: the vote for itself is durable.
 * - `elected`, `no-op`: the replica has won, and then applied the term's first entry.
 * - `beacon`: the first beacon is sent.
 * - `hello`, `demand`: the first report of a worker, and the first demand of a data plane, have arrived.
 * - `placed`: the first command to create a sandbox, other than for a trial, is sent.
 * - `endpoint`: the endpoint of that sandbox is published.
 */
type Stage =
  | 'gone'
  | 'campaign'
  | 'candidacy'
  | 'own-vote'
  | 'elected'
  | 'no-op'
  | 'beacon'
  | 'hello'
  | 'demand'
  | 'placed'
  | 'endpoint';

interface Summary {
  readonly cause: Cause;
  /**
   * The number of rounds of PreVote, in which a replica asks whether it could win before it starts an
   * election.
   */
  readonly campaigns: number;
  readonly atMs: Readonly<Partial<Record<Stage, number>>>;
}

export class FailoverTimeline {
  readonly #clock: Clock;
  #cause: Cause = 'timeout';
  #campaigns = 0;
  #atMs: Partial<Record<Stage, number>> = {};

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  hint(source: HintSource): void {
    if (this.reach('gone')) this.#cause = source;
  }

  changed({ role, leader }: Pick<RaftStatus, 'role' | 'leader'>): void {
    if (role === 'pre-candidate') this.#campaign();
    else if (role === 'candidate') this.#requestVotes();
    else if (role === 'leader') this.reach('elected');
    // While there is no leader the timeline continues, because a campaign that failed is repeated.
    else if (leader !== '' || this.#atMs.elected !== undefined) this.#reset();
  }

  #campaign(): void {
    this.#campaigns++;
    this.reach('gone');
    this.reach('campaign');
    delete this.#atMs.candidacy;
    delete this.#atMs['own-vote'];
  }

  #requestVotes(): void {
    if (this.#campaigns === 0) this.#cause = 'transfer';
    this.reach('candidacy');
  }

  #reset(): void {
    this.#cause = 'timeout';
    this.#campaigns = 0;
    this.#atMs = {};
  }

  /**
   * Records the time of a stage, unless it was reached before. It returns whether this was the first time.
   */
  reach(stage: Stage): boolean {
    if (this.#atMs[stage] !== undefined) return false;
    this.#atMs[stage] = this.#clock.now();
    return true;
  }

  /**
   * The time from the hint, or else from the first campaign or the request to take over, until the term's
   * first entry was applied.
   */
  get electionMs(): number | undefined {
    const { gone, candidacy } = this.#atMs;
    const [fromMs, toMs] = [gone ?? candidacy, this.#atMs['no-op']];
    return fromMs === undefined || toMs === undefined ? undefined : toMs - fromMs;
  }

  /** The timeline for the log, with milliseconds rounded to a hundredth. */
  get summary(): Summary {
    const rounded = Object.entries(this.#atMs).map(([stage, ms]) => [stage, Math.round(ms * 100) / 100]);
    return {
      cause: this.#cause,
      campaigns: this.#campaigns,
      atMs: Object.fromEntries(rounded) as Summary['atMs'],
    };
  }
}
