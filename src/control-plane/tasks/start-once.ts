/**
 * Starts a run or a release command at most once for its request id, even across failovers
 * (docs/internals/adr/0058-tasks.md). runs.ts and releases.ts use it. It takes three steps:
 *
 *   1. A worker creates the sandbox, but does not begin the command.
 *   2. The leader commits a `claim-task` entry, which binds that sandbox to the request id. A retry gets the
 *      sandbox of the first such entry.
 *   3. The leader sends `begin` for that sandbox. Any leader may repeat this.
 *
 * A run is a one-off command in a new sandbox. A release command, such as a migration, belongs to a
 * deployment. Both are tasks.
 */
import type { StartedRun } from '../../api/server/runs-backend.ts';
import type { TaskLack, TaskPlan } from '../../core/leader/tasks/tasks.ts';
import type { ClaimTask, RequestId } from '../../core/model/metadata.ts';
import type { ApiToken } from '../../core/model/cluster/token.ts';
import { BatonError, isTransient } from '../../lib/errors.ts';
import type { FunctionName, SandboxId, WorkerId } from '../../lib/ids.ts';
import { hashLane, hashText, lanesToHex } from '../../lib/lanes.ts';
import { limits } from '../../lib/limits.ts';
import { Obstacle, until, type Attempt } from '../../lib/waiting.ts';
import type { Leadership } from '../leader/leadership.ts';
import { untilReconstructed } from '../leader/reports.ts';
import { refusal, refusedBefore } from '../raft/refusals.ts';
import { spend } from '../raft/spend.ts';
import type { Replica } from '../replica.ts';
import { exchange } from './exchange.ts';

const POLL_MS = 5;
const PLACE_EVERY_MS = 100;
/** How long a command waits for idle sandboxes to make room. */
const ROOM_MS = 10_000;
/**
 * A retry commits a `claim-task` only to learn the outcome of the first one, so it names this placeholder
 * instead of a sandbox.
 */
const NO_SANDBOX = { id: 'none' as SandboxId, worker: 'none' as WorkerId };

export type Claimer = Pick<Replica, 'commit' | 'term' | 'driver' | 'audit'>;

export interface Wanted {
  readonly requestId: RequestId;
  readonly name: FunctionName;
  /** A text that distinguishes a retry from another request with the same id. */
  readonly content: string;
  /**
   * Returns the plan of the task, with `key` for its `request`. It is not called for a retry whose sandbox is
   * already bound.
   */
  readonly plan: (key: string) => TaskPlan;
  /** Returns the fields of a release command, just before the commit. If it throws, nothing is committed. */
  readonly release?: () => NonNullable<ClaimTask['release']>;
  /** Called while there is no room. It returns whether some is being freed. */
  readonly takeRoom?: (() => boolean) | undefined;
}

/**
 * Starts the command, unless an earlier attempt has.
 * @throws BatonError `no-capacity` or `trial-failed` if the command cannot start; as a commit does
 */
export async function startOnce(replica: Claimer, wanted: Wanted, by: ApiToken): Promise<StartedRun> {
  const { requestId, name, content } = wanted;
  const term = replica.term();
  const key = lanesToHex(hashText(`${requestId.base} ${requestId.nonce} ${content}`));
  const created = term.raft.state.hasDecided(requestId)
    ? undefined
    : await hold(term, wanted, wanted.plan(key)).catch(async (error: unknown) => {
        // The error tells the caller that nothing has run, so the request id is used up (spend.ts) to keep
        // other attempts from binding a sandbox. If one already has, that sandbox is the result instead.
        if (isTransient(error) || (await spend(replica, wanted, by))) throw error;
        return undefined;
      });
  const { id: sandbox, worker } = created ?? NO_SANDBOX;
  const drop = (): void => created && stopRun(term, created.id, 'its request was not confirmed');
  let release: ClaimTask['release'];
  try {
    release = created && wanted.release?.();
  } catch (error) {
    drop();
    throw error;
  }
  const claimTask = {
    kind: 'claim-task',
    requestId,
    name,
    digest: hashLane(content),
    sandbox,
    worker,
  } as const;
  const outcome = await replica.commit({ ...claimTask, ...(release && { release }) }, by);
  if (outcome.kind !== 'claimed' || outcome.sandbox !== sandbox) drop();
  if (outcome.kind === 'out-of-order')
    throw new BatonError('conflict', `another release command of ${name} has begun`, {
      hint: 'deploy again',
    });
  if (outcome.kind === 'request-id-reused' && (await spend(replica, wanted, by))) throw refusedBefore(name);
  if (outcome.kind !== 'claimed') throw refusal(outcome, name);
  // The reply is ignored. If the worker is lost, the next request about the command reports that.
  await exchange(term, outcome.worker, {
    sandbox: outcome.sandbox,
    function: name,
    token: by.name,
    begin: true,
  });
  return { id: outcome.sandbox, worker: outcome.worker };
}

function stopRun(term: Leadership, sandbox: SandboxId, why: string): void {
  term.loop.bulk(() => term.leader.stopRun(sandbox, why, term.ports.clock.now()));
}

/** Runs `work` in a turn of the replica, whose end sends the leader's commands. */
export function inTurn<Result>(term: Leadership, work: (nowMs: number) => Result): Promise<Result> {
  return new Promise((resolve, reject) => {
    if (!term.loop.bulk(() => resolve(work(term.ports.clock.now()))))
      reject(new BatonError('unavailable', 'the leader is overloaded'));
  });
}

/** Places the sandbox, and waits until its worker has prepared it (step 1). */
async function hold(term: Leadership, { requestId, takeRoom }: Wanted, plan: TaskPlan): Promise<StartedRun> {
  const { clock } = term.ports;
  const { function: name, kind } = plan.task;
  const what = kind === 'release' ? `the release command of ${name}` : `the command for ${name}`;
  const noRoom = ({ why }: TaskLack): BatonError =>
    new BatonError('no-capacity', `${what} cannot start: ${why}`, {
      hint: `nothing has run; baton runs ${name} lists its runs, and baton status the workers`,
    });
  // A new leader does not know the running commands yet.
  await untilReconstructed(term);
  const place = async (): Promise<Attempt<SandboxId>> => {
    if (!term.holdsLease()) return undefined;
    const placed = await inTurn(term, (nowMs) => term.leader.startRun(plan, nowMs));
    if (typeof placed === 'string') return placed;
    if (takeRoom?.() !== true && !placed.isEnding) throw noRoom(placed);
    return new Obstacle('', () => noRoom(placed));
  };
  const sandbox = await until(clock, place, { everyMs: PLACE_EVERY_MS, timeoutMs: ROOM_MS });
  const prepared = (): Attempt<StartedRun> => {
    if (!term.holdsLease()) return undefined;
    const { state, worker, reason } = term.leader.run(sandbox) ?? { state: 'unknown', reason: 'it is gone' };
    if (state === 'starting') return undefined;
    // A parallel attempt of the same request may have begun it.
    if (worker !== undefined && (state === 'created' || term.raft.state.hasDecided(requestId)))
      return { id: sandbox, worker };
    throw new BatonError('trial-failed', `${what} could not start: ${reason || 'it was stopped'}`, {
      hint: worker === undefined ? 'nothing has run' : `nothing has run; it was placed on worker ${worker}`,
    });
  };
  const everyMs = (waitedMs: number): number => (waitedMs < 1_000 ? POLL_MS : PLACE_EVERY_MS);
  return until(clock, prepared, { everyMs, timeoutMs: limits.imageDeploymentMs, what: `preparing ${what}` });
}
