/**
 * Runs the release command of a deployment, such as a migration, for preparation.ts. Its effect cannot be
 * undone, so it runs at most once (start-once.ts), and only after the function's previous one has ended, or
 * is lost and has timed out or was stopped by force. It also waits for the results of API commands that began
 * later, because one of them may overtake the deployment, which is then refused. Each step is committed under
 * an id that derives from the deployment's `releaseId`, so a retry finds how far it got.
 */
import type { PutRequest } from '../../api/server/backend.ts';
import type { ReleaseStart, StartedRun } from '../../api/server/runs-backend.ts';
import type { TrialPlan } from '../../core/leader/nodes.ts';
import type { TaskPlan } from '../../core/leader/tasks/tasks.ts';
import { canonical } from '../../core/model/canonical.ts';
import type { OpenRelease, RequestId } from '../../core/model/metadata.ts';
import type { TaskEnd } from '../../core/model/task.ts';
import type { ApiToken } from '../../core/model/cluster/token.ts';
import type { WrittenFile } from '../../core/model/functions/volume.ts';
import { BatonError } from '../../lib/errors.ts';
import type { FunctionName, SandboxId } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';
import { shortened } from '../../lib/text.ts';
import { until } from '../../lib/waiting.ts';
import type { Leadership } from '../leader/leadership.ts';
import { untilReconstructed } from '../leader/reports.ts';
import { spend } from '../raft/spend.ts';
import { startOnce, type Claimer, type Wanted } from './start-once.ts';
import { exchange } from './exchange.ts';
import { argvOf } from '../../core/model/functions/procfile.ts';

const WAIT_EVERY_MS = 250;
/**
 * The time for which a command may outlast its timeout. It covers the wait for the message that begins it,
 * its grace period, and a margin for the clocks of two leaders.
 */
const OVERRUN_MS = 2 * limits.runClientMs + limits.runGraceMs;
/**
 * After a release command has succeeded, the next one waits up to this long for its client to send the
 * deployment. It does not wait if that deployment is known to have begun before its own.
 */
const HANDOVER_MS = 5_000;

type Deployment = Pick<PutRequest, 'name' | 'requestId' | 'releaseId'>;

export interface Release extends Pick<Wanted, 'takeRoom'> {
  readonly releaseId: RequestId;
  readonly command: string;
  readonly plan: TrialPlan;
  /** The log index at which its deployment began, which orders that among the function's other changes. */
  readonly begunAt: number;
  /** Whether a later command that is still under way may overtake the deployment. */
  readonly isUndecided: () => boolean;
  /** Throws a BatonError if the deployment would be refused now. */
  readonly demandApplicable: () => void;
  /**
   * Returns why the deployment is refused after the command has succeeded, and has written these data files.
   */
  readonly refusalOf: (files: readonly WrittenFile[]) => BatonError | undefined;
}

/** Returns the request id of one step. It cannot collide with a client's, whose nonces have no dot. */
const idFor = ({ base, nonce }: RequestId, step: string): RequestId => ({ base, nonce: `${nonce}.${step}` });

export class Releases {
  readonly #replica: Claimer;
  /**
   * The functions with a release command between its check and its commit. Others wait, instead of being
   * refused by the state machine.
   */
  readonly #claiming = new Set<FunctionName>();
  /** The deployments that this replica is working on. */
  readonly #deployments = new Set<Deployment & Pick<Release, 'begunAt'>>();
  /**
   * For each function, the release command that this replica has started, with its place in the order, until
   * its end is stored.
   */
  readonly #started = new Map<FunctionName, { readonly sandbox: SandboxId; readonly begunAt: number }>();

  constructor(replica: Claimer) {
    this.#replica = replica;
  }

  /**
   * Runs a deployment's work, and registers the deployment meanwhile. From the start of its release command
   * until the deployment is committed or refused, no earlier deployment starts a release command.
   */
  async during<Result>(
    deployment: Deployment,
    begunAt: number,
    work: () => Promise<Result>,
  ): Promise<Result> {
    const attempt = { ...deployment, begunAt };
    this.#deployments.add(attempt);
    try {
      return await work();
    } finally {
      this.#deployments.delete(attempt);
    }
  }

  /** Returns the log index at which the deployment's release command started, or undefined if it has not. */
  startedAt({ requestId, releaseId = requestId }: Deployment): number | undefined {
    return this.#replica.driver().state.indexOf(idFor(releaseId, 'release'));
  }

  /** Whether the deployment's release command has begun. One that was cancelled before has not. */
  hasBegun({ requestId, releaseId = requestId }: Deployment): boolean {
    return this.#replica.driver().state.outcomeOf(idFor(releaseId, 'release'))?.kind === 'claimed';
  }

  /** Keeps the release command from beginning, and returns its sandbox if it has already begun. */
  async cancel(name: FunctionName, releaseId: RequestId, by: ApiToken): Promise<SandboxId | undefined> {
    const claimTask = { name, requestId: idFor(releaseId, 'release') };
    await spend(this.#replica, claimTask, by);
    const outcome = this.#replica.driver().state.outcomeOf(claimTask.requestId);
    return outcome?.kind === 'claimed' ? outcome.sandbox : undefined;
  }

  /**
   * Starts the command, or returns the condition that it waits for. Call this after a linearizable read.
   * @throws BatonError if it cannot start
   */
  async start(given: Release, by: ApiToken): Promise<ReleaseStart> {
    const { releaseId, command, plan, begunAt, demandApplicable } = given;
    const { name, spec } = plan;
    const term = this.#replica.term();
    const requestId = idFor(releaseId, 'release');
    await untilReconstructed(term);
    const isNew = !term.raft.state.hasDecided(requestId);
    if (isNew) demandApplicable();
    const open = term.raft.state.tables.releases.of(name);
    const waitsFor = isNew ? this.#obstacle(term, name, open) || this.#undecided(term, given, open) : '';
    if (waitsFor !== '') return { waitsFor };
    const timeoutMs = spec.scaling.releaseTimeoutMs ?? limits.releaseMs;
    const release = (): { follows: string; atMs: number; untilMs: number } => {
      // The deployment is checked again, because the worker may have needed minutes to fetch the code.
      if (!term.raft.state.hasDecided(requestId)) demandApplicable();
      const atMs = Math.floor(term.ports.clock.wall());
      return { follows: open?.sandbox ?? '', atMs, untilMs: atMs + timeoutMs + OVERRUN_MS };
    };
    const wanted = {
      requestId,
      name,
      content: canonical([command, spec.sandbox.artifact]),
      plan: (key: string) =>
        taskPlan(plan, command, {
          key,
          token: by.name,
          wallMs: Math.floor(term.ports.clock.wall()),
          timeoutMs,
          isAttached: false,
        }),
      release,
      takeRoom: given.takeRoom,
    };
    const audited = this.#replica.audit.begin(requestId, {
      token: by.name,
      action: 'release',
      object: name,
      isFunction: true,
      detail: '',
    });
    if (isNew) this.#claiming.add(name);
    try {
      const started = await startOnce(this.#replica, wanted, by);
      if (isNew) this.#started.set(name, { sandbox: started.id, begunAt });
      return started;
    } finally {
      if (isNew) this.#claiming.delete(name);
      audited.end();
    }
  }

  /**
   * Returns the earlier release command that a new one must wait for, or an empty text if there is none.
   * @throws BatonError `conflict` if the last one is lost, and may still be running
   */
  #obstacle(term: Leadership, name: FunctionName, open: OpenRelease | undefined): string {
    const { leader } = term;
    if (this.#claiming.has(name)) return 'the release command of another deployment';
    const running = leader
      .runs(name)
      .find(
        ({ id, task, state }) =>
          task.kind === 'release' &&
          (state === 'running' ||
            state === 'stopping' ||
            (id === open?.sandbox && (state === 'created' || state === 'starting'))),
      );
    if (running !== undefined) return `the release command ${running.id}`;
    if (open === undefined || term.ports.clock.wall() > open.untilMs) return '';
    const { sandbox, worker, untilMs } = open;
    const { state } = leader.workerLink(worker);
    if (state === 'up' || leader.run(sandbox)?.state === 'ended') return '';
    if (state === 'unheard') return `worker ${worker}, which had the release command ${sandbox}`;
    const end = `${new Date(untilMs).toISOString().slice(0, 16).replace('T', ' ')} UTC`;
    throw new BatonError(
      'conflict',
      `the release command ${sandbox} may still be running on worker ${worker}, which is lost`,
      {
        hint: `it has timed out by ${end}; if that worker is off, run baton runs stop ${sandbox} --force`,
      },
    );
  }

  /**
   * Returns the later command whose result this one waits for, or an empty text. That result decides whether
   * the deployment is refused, which should happen before its release command.
   */
  #undecided({ leader, ports, raft }: Leadership, release: Release, open: OpenRelease | undefined): string {
    const { begunAt, plan } = release;
    if (release.isUndecided()) return 'the result of a command that began later';
    const started = this.#started.get(plan.name);
    const isOfEarlier =
      started !== undefined && started.sandbox === open?.sandbox && started.begunAt <= begunAt;
    const { reason, endedMs = 0 } = (open && leader.run(open.sandbox)) ?? {};
    const isExpected = !isOfEarlier && reason === 'exit 0' && ports.clock.now() - endedMs < HANDOVER_MS;
    const isUnderWay = [...this.#deployments].some(
      (one) =>
        one.name === plan.name &&
        one.begunAt > begunAt &&
        this.startedAt(one) !== undefined &&
        !raft.state.hasDecided(one.requestId),
    );
    return isExpected || isUnderWay ? 'another deployment, whose release command has ended' : '';
  }

  /**
   * Starts the command unless an earlier attempt has, and waits for its end.
   * @param whileWaiting is called before each attempt to start it, and every few seconds while it runs
   * @throws BatonError `trial-failed` if it has failed, or if its outcome is unknown
   */
  async run(release: Release, by: ApiToken, whileWaiting: () => Promise<void>): Promise<void> {
    const { releaseId, plan } = release;
    const { name } = plan;
    const term = this.#replica.term();
    const start = async (): Promise<StartedRun | undefined> => {
      await whileWaiting();
      const started = await this.start(release, by);
      return 'id' in started ? started : undefined;
    };
    const { id: sandbox, worker } = await until(term.ports.clock, start, { everyMs: WAIT_EVERY_MS });
    const succeeded = idFor(releaseId, 'succeeded');
    if (term.raft.state.hasDecided(succeeded)) return;
    const ended = async (): Promise<TaskEnd | string | undefined> => {
      await whileWaiting();
      const reply = await exchange(term, worker, {
        sandbox,
        function: name,
        token: by.name,
        awaitsEnd: true,
      });
      return typeof reply === 'string' ? reply : reply.end;
    };
    const end = await until(term.ports.clock, ended, { everyMs: 0 });
    const unchanged = plan.uid === 0 ? 'nothing was registered' : 'traffic still goes to the same revisions';
    if (typeof end === 'string')
      throw new BatonError(
        'trial-failed',
        `the outcome of the release command of ${name} is unknown: ${end}`,
        {
          fields: { release: sandbox, outcome: 'unknown' },
          hint: `${unchanged}; it is not repeated, so check its effect before you deploy again`,
        },
      );
    // A command that was stopped has not done its work, whatever its exit status.
    const hasSucceeded = end.reason === 'exit 0';
    const refused = hasSucceeded ? release.refusalOf(end.written?.rows ?? []) : undefined;
    await this.end(hasSucceeded && !refused ? succeeded : idFor(releaseId, 'failed'), name, sandbox, by);
    if (refused !== undefined) throw refused;
    if (hasSucceeded) return;
    const isLate = end.reason.startsWith('timed out');
    throw new BatonError('trial-failed', `the release command of ${name} failed: ${end.reason}`, {
      fields: { release: sandbox, outcome: 'failed', log: end.log },
      hint: `${unchanged}${isLate ? '; if it needs longer, raise releaseTimeout' : ''}; it ran on worker ${worker}`,
    });
  }

  /**
   * Commits the command's end. The function's next release command may then start, even if the worker of this
   * one is lost.
   */
  async end(requestId: RequestId, name: FunctionName, sandbox: SandboxId, by: ApiToken): Promise<void> {
    await this.#replica.commit({ kind: 'end-release', requestId, name, sandbox }, by);
    if (this.#started.get(name)?.sandbox === sandbox) this.#started.delete(name);
  }
}

function taskPlan(
  { name, uid, number, generation, spec }: TrialPlan,
  line: string,
  request: NonNullable<TaskPlan['task']['request']>,
): TaskPlan {
  const command = shortened(line, limits.taskCommandChars);
  const task = { kind: 'release', name: 'release', function: name, uid, number, command } as const;
  return {
    task: { ...task, graceMs: limits.runGraceMs, request },
    spec,
    generation,
    argv: argvOf(spec.scaling, 'release', line),
  };
}
