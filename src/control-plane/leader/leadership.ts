/**
 * One term of leadership, from the moment its first, empty entry is applied until the replica steps down.
 * replica.ts creates it. It has the term's fence, its services (leader-services.ts) and the leader state,
 * which is the pure `Leader` of core/leader. Services and API calls reach everything else through it.
 *
 * The leader has its lease while a majority has responded to it within an election timeout. Only then may it
 * act.
 */
import { assert } from '../../lib/assert.ts';
import { BatonError } from '../../lib/errors.ts';
import type { FunctionUid, SandboxId } from '../../lib/ids.ts';
import type { EventKind } from '../../core/leader/event-kinds.ts';
import type { Leader } from '../../core/leader/leader.ts';
import type { TrialPlan } from '../../core/leader/nodes.ts';
import type { TrialResult } from '../../core/leader/types.ts';
import type { Fence } from '../../core/model/fence.ts';
import type { Subjects } from '../../wire/subjects.ts';
import type { ControlPlaneConfig, ControlPlanePorts } from '../config.ts';
import type { Steps, TurnLoop } from '../loop/turn-loop.ts';
import type { DropCounter } from '../monitoring/drop-counter.ts';
import type { EventLog } from '../monitoring/event-log.ts';
import { CAUSES, type FailoverTimeline } from '../monitoring/failover-timeline.ts';
import type { RaftDriver } from '../raft/raft-driver.ts';
import { describeSickness } from '../raft/sickness.ts';
import { newLeader } from './new-leader.ts';
import { Pending } from './pending.ts';
import type { LeaderService } from './service.ts';

export const notLeader = (): BatonError => new BatonError('not-leader', 'this replica is not the leader');

type ReplicaParts = Pick<Leadership, 'subjects' | 'loop' | 'drops' | 'events' | 'timeline'>;

export class Leadership {
  readonly config: ControlPlaneConfig;
  readonly ports: ControlPlanePorts;
  readonly raft: RaftDriver;
  readonly subjects: Subjects;
  readonly loop: TurnLoop;
  readonly drops: DropCounter;
  readonly events: EventLog;
  readonly timeline: FailoverTimeline;
  readonly fence: Fence;
  readonly leader: Leader;
  /**
   * The waiting callers of {@link trial} and {@link waitForRoutes}. Effects of the leader state settle them.
   */
  readonly trials: Pending<TrialResult> = new Pending();
  readonly waits: Pending<readonly string[]> = new Pending();
  #services: readonly LeaderService[] = [];
  #isOver = false;

  constructor(config: ControlPlaneConfig, ports: ControlPlanePorts, raft: RaftDriver, parts: ReplicaParts) {
    this.config = config;
    this.ports = ports;
    this.raft = raft;
    this.subjects = parts.subjects;
    this.loop = parts.loop;
    this.drops = parts.drops;
    this.events = parts.events;
    this.timeline = parts.timeline;
    this.fence = { epoch: raft.epoch, term: raft.status().term };
    this.leader = newLeader(this.fence, config, ports, raft);
  }

  start(services: readonly LeaderService[]): void {
    const { epoch, term } = this.fence;
    const { summary, electionMs = 0 } = this.timeline;
    const message = `term ${term}, elected in ${Math.round(electionMs)} ms after ${CAUSES[summary.cause]}`;
    this.event('leading', this.config.replica, message);
    const { handover } = this.raft.status();
    if (handover?.term === term - 1 && handover.from !== this.config.replica) {
      const cause = describeSickness(this.raft, handover.from, handover.cause);
      this.event('transferred', this.config.replica, `leadership transferred: ${cause}`);
    }
    this.#services = services;
    for (const service of services) service.start?.();
    // This is logged last, so that the summary includes the first beacon.
    const fields = { epoch, term, ...this.timeline.summary };
    this.ports.logger.info(fields, 'leading: first entry of this term applied');
  }

  stop(): void {
    this.#isOver = true;
    const { role, term, leader } = this.raft.status();
    const successor = leader === '' ? 'no leader yet' : `leader is ${leader}`;
    this.event('stepped-down', this.config.replica, `${role} in term ${term}, ${successor}`);
    for (const service of this.#services.toReversed()) service.stop?.();
    const message = 'leadership changed during the trial';
    this.trials.settleAll({ ok: false, reason: 'timeout', message, log: '' });
    this.waits.settleAll([]);
  }

  get services(): readonly LeaderService[] {
    return this.#services;
  }

  /** Returns this term's instance of a service. */
  service<T extends LeaderService>(kind: new (...parts: never[]) => T): T {
    const found = this.#services.find((service) => service instanceof kind);
    assert(found instanceof kind, 'the service is listed in leader-services.ts');
    return found;
  }

  /**
   * Whether the term has ended. Work that continues after an `await` checks this, also if the replica leads
   * again in a later term.
   */
  get isOver(): boolean {
    return this.#isOver;
  }

  /**
   * Whether the leader must not yet act on times of the wall clock, such as expiries. A cluster's only
   * replica may have started with a wrong clock. The workers' clocks could outvote it, but they have not all
   * reported.
   */
  get awaitsClocks(): boolean {
    const { leader, ports, raft } = this;
    if (leader.isReconstructed || raft.members.length > 1 || ports.clusterTime?.isPending !== true)
      return false;
    const known = raft.state.tables.processes
      .list()
      .filter(({ isDataPlane, lostMs }) => !isDataPlane && lostMs === 0);
    return (
      known.length > 1 && leader.workers().filter(({ info }) => info !== undefined).length < known.length
    );
  }

  /**
   * Visits the rows within the time budget of the replica's work loop (turn-loop.ts), over as many of its
   * turns as that takes. Tables may change between two rows.
   * @param then runs after the last row. Neither function is called once the term is over
   */
  forEach<Row>(rows: Iterable<Row>, visit: (row: Row) => void, then?: () => void): void {
    this.loop.inSteps(this.#visit(rows, visit, then));
  }

  *#visit<Row>(rows: Iterable<Row>, visit: (row: Row) => void, then: (() => void) | undefined): Steps {
    for (const row of rows) {
      if (this.#isOver) return;
      visit(row);
      yield;
    }
    if (!this.#isOver) then?.();
  }

  /** @throws BatonError `not-leader` if the term is over, or another replica may have been elected */
  demandLeading(): void {
    if (!this.holdsLease()) throw notLeader();
  }

  /**
   * Whether the leader has its lease now. This is for a call that polls, and so can wait until a busy
   * leader's lease is renewed.
   * @throws BatonError `not-leader` if the term is over
   */
  holdsLease(): boolean {
    if (this.#isOver) throw notLeader();
    return this.raft.mayAct();
  }

  /**
   * Adds an event to the log that `baton events` shows.
   * @param about the name of the function that the event concerns
   */
  event(kind: EventKind, subject: string, message: string, about = '', token?: string): void {
    this.events.add(this.fence.term, { kind, subject, function: about, message, token });
  }

  /**
   * Runs a trial, in which a worker starts one sandbox to test a change before it is committed.
   * @param signal stops the trial, which then fails
   */
  trial(plan: TrialPlan, signal?: AbortSignal): Promise<TrialResult> {
    return this.trials.begin((id) => {
      signal?.addEventListener('abort', () => {
        if (!this.#isOver) this.loop.bulk(() => this.leader.abortTrial(id, this.ports.clock.now()));
        this.trials.settle(id, { ok: false, reason: 'failed', message: 'its trial was stopped', log: '' });
      });
      if (this.loop.bulk(() => this.leader.startTrial(id, plan, this.ports.clock.now()))) return;
      const message = 'the leader is overloaded';
      this.trials.settle(id, { ok: false, reason: 'no-capacity', message, log: '' });
    });
  }

  endTrial(sandbox: SandboxId): void {
    this.loop.bulk(() => this.leader.endTrial(sandbox, this.ports.clock.now()));
  }

  /**
   * Waits until every live data plane follows the function's routes (its split of traffic) as of the log
   * index `specIndex`. Resolves with the names of the data planes that do not in time.
   */
  waitForRoutes(uid: FunctionUid, specIndex: number): Promise<readonly string[]> {
    // After the term there is nothing to wait for, because the next leader waits for the data planes.
    if (this.#isOver) return Promise.resolve([]);
    return this.waits.begin((id) => {
      const wait = (): void => this.leader.waitForRoutes(id, uid, specIndex, this.ports.clock.now());
      if (this.loop.bulk(wait)) return;
      // The loop is overloaded and has refused the work, so all live data planes are reported as late.
      const live = this.leader.dataPlanes().filter((dataPlane) => dataPlane.live);
      this.waits.settle(
        id,
        live.map((dataPlane) => dataPlane.id),
      );
    });
  }
}
