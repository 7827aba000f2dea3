/**
 * Finds the problems of a cluster in its status reply. Heartbeats show only that a process is alive, so the
 * reply also has the results of checks that the processes run themselves:
 *
 *   - The leader writes a record to the queue, once a call has been queued. It asks each NATS server for its
 *     health, and the stream for its copies.
 *   - Each process writes and syncs a block in its directory, and reports its time. Starts and uploads avoid
 *     a disk that fails.
 *   - Each data plane connects to the workers and to the other data planes; without TLS, to the last of a
 *     worker's `ports`, which no sandbox gets. A worker that too many cannot reach gets no starts, unless all
 *     others are unreachable or cordoned too. One that fewer cannot reach is used only if no other has room.
 *   - A data plane repeats a failed request to the queue or to a JWT issuer until it succeeds.
 *   - A worker tries the network of jails when a firewall of its host has changed. After a failure, other
 *     workers are preferred.
 *   - Each replica checks its key files and its sources, and compares its history with those of the others.
 *   - Each host's agent calls the leader, which also reveals two machines that run as one host.
 *
 * The queue is the NATS stream of asynchronous calls, and a source is a NATS system whose streams trigger
 * functions. A jail is an isolated sandbox. A cordoned worker gets no new sandboxes. A learner is a replica
 * that was added, and has no vote yet. A local cluster is one that `baton up` runs on this machine.
 */
import { majorityOf } from '../../../core/raft/membership.ts';
import { ageText, counted, keysText } from '../../../lib/wording.ts';
import { limits } from '../../../lib/limits.ts';
import type {
  ClusterStatus,
  Event,
  FunctionScale,
  Queue,
  Replica,
} from '../../../wire/gen/baton/api/v1/api.ts';
import { divergenceProblems, minorityOf, RECOVERY_PAGE } from './replica-problems.ts';
import { expiryState, expiryText, mixedVersionsText, renewalHint } from './status-texts.ts';

export interface Problem {
  /** The kind of problem. Together with `subject`, it identifies the problem while its text changes. */
  readonly kind: string;
  readonly subject?: string | undefined;
  /** The tone is `bad` for the severe problems, such as a missing leader or data at risk. */
  readonly tone: 'warning' | 'bad';
  readonly text: string;
  readonly hint: string;
  /** Returns one problem for each object, if this one concerns several. */
  readonly each?: () => readonly Problem[];
}

/** The processes of a local cluster. One with the pid 0 is not running. */
export type LocalProcesses = Readonly<
  Record<
    'nats' | 'replicas' | 'dataPlanes' | 'workers',
    readonly { readonly id: string; readonly pid: number }[]
  >
>;

export interface Recent {
  /** The recent events, oldest first. */
  readonly events: readonly Event[];
  readonly nowMs: number;
}

/** The kinds of event that show a failed sandbox. */
export const FAILURE_KINDS: readonly string[] = ['start-failed', 'sandbox-gone'];
/**
 * A failure counts as recent for this time, which is longer than the leader's longest backoff between two
 * starts.
 */
const FAILURE_WINDOW_MS = 120_000;
/** Followers learn the commit index with the next heartbeat, so a few entries of lag are normal. */
const MAX_LAG_ENTRIES = 32;
/**
 * The tolerated difference between the cluster's clock and the reader's. It is longer than the status of a
 * large cluster takes to arrive.
 */
const MAX_SKEW_MS = 60_000;

const IF_GONE = 'if it is gone for good: baton forget ID';

/**
 * Returns all problems, with the most severe first. The command line, the leader's alerts and `getStatus`
 * share this function.
 * @param local is undefined unless the reader manages a local cluster
 */
export function problemsOf(
  status: ClusterStatus,
  local: LocalProcesses | undefined,
  recent: Recent,
): readonly Problem[] {
  const problems = [
    ...leaderProblems(status),
    ...stopped('NATS server', local?.nats),
    ...replicaProblems(status, local),
    ...consistencyProblems(status),
    ...versionProblems(status),
    ...certificateProblems(status, local, recent.nowMs),
    ...dataPlaneProblems(status, local),
    ...workerProblems(status, local),
    // A local cluster has its own list of processes, which already shows those that have not reported.
    ...checkProblems(status, recent.nowMs).filter(({ kind }) => local === undefined || kind !== 'unreported'),
    ...(awaitsReports(status) ? [] : functionProblems(status, recent)),
    ...status.failingTriggers.map(({ function: name, trigger, problem }): Problem => ({
      kind: 'trigger',
      subject: name,
      tone: 'warning',
      text: `a trigger of ${name} is failing: ${trigger}`,
      hint: problem,
    })),
  ];
  return [...problems.filter(({ tone }) => tone === 'bad'), ...problems.filter(({ tone }) => tone !== 'bad')];
}

/** Whether the reply comes from a leader. Only such a reply lists data planes, workers and functions. */
const isFromLeader = ({ reconstruction }: ClusterStatus): boolean => reconstruction !== undefined;

/**
 * Whether the leader is so new that a process or sandbox which is absent from its reply may still be
 * reported. Only `leaderProblems` mentions that state.
 */
const awaitsReports = ({ reconstruction }: ClusterStatus): boolean =>
  reconstruction !== undefined &&
  reconstruction.phase !== 'reconciled' &&
  reconstruction.ageMs < limits.firstReportsMs;

function leaderProblems(status: ClusterStatus): readonly Problem[] {
  const { leader, reconstruction, replicas } = status;
  const ofStart = startProblems(status);
  if (ofStart.length > 0) return ofStart;
  if (reconstruction === undefined) {
    const voters = replicas.filter(({ learner }) => !learner).length;
    const quorum = majorityOf(voters);
    const text = leader === '' ? 'no leader' : `leader ${leader} is not responding`;
    return [
      {
        kind: 'leader',
        tone: 'bad',
        text: `${text}: running sandboxes keep serving, but deployments and cold starts fail`,
        hint: `an election needs ${quorum} of ${voters} replicas, connected through NATS`,
      },
    ];
  }
  const { phase, reportedWorkers, knownWorkers } = reconstruction;
  if (phase === 'reconciled') return [];
  const text = `the leader is rebuilding its state: ${reportedWorkers} of ${knownWorkers} workers have reported`;
  return [
    { kind: 'reconstruction', tone: 'warning', text, hint: 'normal for a few seconds after an election' },
  ];
}

/**
 * Returns the problem if too many replicas have empty data directories for an election, because they are new
 * or have lost their data.
 */
export function startProblems({ reconstruction, replicas }: ClusterStatus): readonly Problem[] {
  if (reconstruction !== undefined) return [];
  const members = replicas.filter(({ learner }) => !learner);
  const damage = members.flatMap(({ id, checks }) =>
    checks?.damagedLog ? [`the log of ${id} is damaged, and was moved to ${checks.damagedLog}`] : [],
  );
  const areEmpty = replicas.filter(isUp).every(({ term, voter }) => term === 0 && !voter);
  // No running replica has ever been in a term, so the cluster has not started yet.
  if (areEmpty && damage.length === 0) return [notStarted(replicas)];
  // A member that runs but has no vote has lost its data.
  const lost = members.filter((one) => isUp(one) && !one.voter);
  const wasUsed = damage.length > 0 || members.some(({ term }) => term > 0);
  if (!wasUsed || members.length - lost.length >= majorityOf(members.length)) return [];
  const emptied = lost.filter(({ checks }) => !checks?.damagedLog).map(({ id }) => `${id} has lost its data`);
  const hasSurvivor = members.some((one) => one.voter || one.appliedIndex > 0);
  const repair = hasSurvivor ? 'recover the cluster from a survivor' : 'restore a backup';
  const text = `no leader: ${[...damage, ...emptied].join('; ')}`;
  return [{ kind: 'leader', tone: 'bad', text, hint: `${repair} (${RECOVERY_PAGE})` }];
}

function notStarted(replicas: readonly Replica[]): Problem {
  const missing = replicas.filter((one) => !isUp(one));
  if (missing.length > 0)
    return {
      kind: 'leader',
      tone: 'bad',
      text: `no leader: the running replicas have no data, and wait for ${idsText(missing)}`,
      hint: `start all ${replicas.length} replicas; on Kubernetes each needs its own node, or use the one-node overlay (docs/operate/other-installations.md#kubernetes)`,
    };
  return {
    kind: 'leader',
    tone: 'bad',
    text: 'no leader: no replica has any data',
    hint: `a new cluster needs baton bootstrap, or a few seconds with --bootstrap-if-new; after a loss of all volumes, see ${RECOVERY_PAGE}`,
  };
}

function replicaProblems(status: ClusterStatus, local: LocalProcesses | undefined): readonly Problem[] {
  // A replica whose history has diverged from the majority's is cut off and lags, but not because of its
  // network or its disk. `consistencyProblems` reports it instead.
  const minority = minorityOf(status.replicas);
  const replicas = notStopped(status.replicas, local?.replicas).filter((one) => !minority.includes(one));
  const up = replicas.filter(isUp);
  const leader = up.find(({ id }) => id === status.leader);
  const isCutOff = ({ id }: Replica): boolean => leader !== undefined && !leader.reachable.includes(id);
  const lagging = up.filter(
    ({ voter, appliedIndex }) => voter && status.commitIndex - appliedIndex > MAX_LAG_ENTRIES,
  );
  return [
    ...stopped('replica', local?.replicas),
    ...warning(
      'replica',
      replicas.filter((one) => !isUp(one)),
      'unreachable',
      'check the process and its gRPC address',
    ),
    ...warning('replica', up.filter(isCutOff), 'not connected to the leader', 'check the connection to NATS'),
    ...warning(
      'replica',
      up.filter(({ voter, learner }) => !voter && !learner),
      'rejoining without a vote',
      'a replica votes again once it has caught up',
    ),
    ...replicas
      .filter(({ learner }) => learner)
      .flatMap((one) =>
        warning(
          'replica',
          [one],
          'added, and has no vote yet',
          one.waitsFor || 'it votes once it has caught up',
        ),
      ),
    ...lagging.flatMap((one) =>
      warning(
        'replica',
        [one],
        `${status.commitIndex - one.appliedIndex} entries behind`,
        'if this persists, check its disk and its log',
      ),
    ),
  ];
}

export const isUp = ({ role }: Replica): boolean => role !== 'unreachable';

export const consistencyProblems = ({ replicas }: ClusterStatus): readonly Problem[] =>
  divergenceProblems(replicas).map(fromReply);

function fromReply({ kind, subject, severity, message, hint }: ClusterStatus['problems'][number]): Problem {
  return { kind, subject, tone: severity === 'critical' ? 'bad' : 'warning', text: message, hint };
}

function versionProblems(status: ClusterStatus): readonly Problem[] {
  const text = mixedVersionsText(status);
  return text === undefined ? [] : [{ kind: 'versions', tone: 'warning', text, hint: 'finish the upgrade' }];
}

function certificateProblems(
  { earliestCertificate: first }: ClusterStatus,
  local: LocalProcesses | undefined,
  nowMs: number,
): readonly Problem[] {
  if (first === undefined || expiryState(first, nowMs) === 'valid') return [];
  const tone = expiryState(first, nowMs) === 'expired' ? 'bad' : 'warning';
  return [
    { kind: 'expiry', tone, text: expiryText(first, nowMs), hint: renewalHint(first, local !== undefined) },
  ];
}

function dataPlaneProblems(status: ClusterStatus, local: LocalProcesses | undefined): readonly Problem[] {
  const down = stopped('data plane', local?.dataPlanes);
  if (!isFromLeader(status) || awaitsReports(status)) return down;
  const planes = notStopped(status.dataPlanes, local?.dataPlanes);
  const missing = [...planes.filter(({ live }) => !live), ...unknownTo(planes, local?.dataPlanes)];
  const none: Problem = {
    kind: 'capacity',
    subject: 'data planes',
    tone: 'bad',
    text: 'no data plane is live',
    hint: 'calls need at least one',
  };
  return [
    ...(planes.some(({ live }) => live) ? [] : [none]),
    ...down,
    ...warning(
      'data plane',
      missing,
      'not reporting to the leader',
      `check the process and its connection to NATS; ${IF_GONE}`,
    ),
  ];
}

function workerProblems(status: ClusterStatus, local: LocalProcesses | undefined): readonly Problem[] {
  const down = stopped('worker', local?.workers);
  if (!isFromLeader(status)) return down;
  const workers = notStopped(status.workers, local?.workers);
  const inState = (wanted: string): typeof workers => workers.filter(({ state }) => state === wanted);
  const alive = inState('alive');
  const check = 'check the process and its connection to NATS';
  const none: Problem = {
    kind: 'capacity',
    subject: 'workers',
    tone: 'bad',
    text: 'no worker can start sandboxes',
    hint: 'cold starts need a worker that is alive and not cordoned',
  };
  const isComplete = !awaitsReports(status);
  const unknown = isComplete ? unknownTo(workers, local?.workers) : [];
  return [
    ...(isComplete && alive.every(({ cordoned }) => cordoned) ? [none] : []),
    ...down,
    ...warning('worker', inState('dead'), 'dead', `${check}; ${IF_GONE}`),
    ...warning('worker', inState('silent'), 'missing heartbeats', check),
    ...warning('worker', unknown, 'not reporting to the leader', check),
    ...warning(
      'worker',
      alive.filter(({ draining }) => draining),
      'draining',
      'after maintenance: baton uncordon ID',
      'cordon',
    ),
    ...warning(
      'worker',
      alive.filter(({ cordoned, draining }) => cordoned && !draining),
      'cordoned',
      'after maintenance: baton uncordon ID',
      'cordon',
    ),
  ];
}

/** Returns the overall health. The problems must be sorted as `problemsOf` returns them. */
export const healthOf = ([worst]: readonly Problem[]): 'healthy' | 'degraded' | 'unhealthy' =>
  worst === undefined ? 'healthy' : worst.tone === 'bad' ? 'unhealthy' : 'degraded';

/**
 * Returns the problems that the reply itself lists, such as those of disks and connections. It adds those of
 * the queue, and of the difference between the cluster's clock and the reader's.
 */
export function checkProblems({ queue, problems, wallMs }: ClusterStatus, nowMs: number): readonly Problem[] {
  const found = problems.map(fromReply);
  if (queue?.isProblem === true) {
    const tone = queue.state === 'lost' || queue.state === 'degraded' ? 'warning' : 'bad';
    found.unshift({ kind: 'queue', tone, text: queue.message, hint: queue.hint });
  }
  if (queue !== undefined) found.push(...backlogProblems(queue));
  const skewMs = (wallMs ?? nowMs) - nowMs;
  if (Math.abs(skewMs) > MAX_SKEW_MS)
    found.push({
      kind: 'clock',
      tone: 'warning',
      text: `the clock of the cluster is ${ageText(Math.abs(skewMs))} ${skewMs > 0 ? 'ahead of' : 'behind'} this machine's`,
      hint: 'on the side that is wrong, run timedatectl set-ntp true',
    });
  return found;
}

/**
 * Returns the problems of functions whose backlog of asynchronous calls is full. The reply names only the
 * functions that its token may see, so the others share one problem.
 */
function backlogProblems({ fullBacklogs, fullFunctions }: Queue): readonly Problem[] {
  const problemOf = (subject: string | undefined, whose: string): Problem => ({
    kind: 'backlog',
    subject,
    tone: 'warning',
    text: `the backlog of ${whose} is full, and refuses asynchronous calls`,
    hint: 'run baton calls usage',
  });
  const unnamed = fullBacklogs - fullFunctions.length;
  const rest = counted(unnamed, fullFunctions.length === 0 ? 'function' : 'other function');
  return [
    ...fullFunctions.map((name) => problemOf(name, name)),
    ...(unnamed > 0 ? [problemOf(undefined, rest)] : []),
  ];
}

/**
 * Whether a function lacks sandboxes. A start in progress is no problem, unless it retries a recent failure.
 */
export function isShort(
  fn: Pick<FunctionScale, 'name' | 'ready' | 'starting' | 'desired'>,
  { events, nowMs }: Recent,
): boolean {
  if (fn.ready >= fn.desired) return false;
  const isFailure = (event: Event): boolean =>
    event.function === fn.name &&
    FAILURE_KINDS.includes(event.kind) &&
    nowMs - event.wallMs < FAILURE_WINDOW_MS;
  return fn.ready + fn.starting < fn.desired || events.some(isFailure);
}

function functionProblems({ functions }: ClusterStatus, recent: Recent): readonly Problem[] {
  const short = functions.filter((fn) => isShort(fn, recent)).map(({ name, ready }) => ({ id: name, ready }));
  const hint = 'for the reason: baton describe ID';
  return [
    ...warning(
      'function',
      short.filter(({ ready }) => ready === 0),
      'failing: no sandbox is ready',
      `${hint}; an earlier revision may still serve, and baton rollback returns to it`,
    ),
    ...warning(
      'function',
      short.filter(({ ready }) => ready > 0),
      'below the desired scale',
      hint,
    ),
  ];
}

interface Named {
  readonly id: string;
}
type Processes = LocalProcesses['workers'] | undefined;

/** Returns one problem for all objects in the same state. `ID` in the hint stands for the first of them. */
function warning(
  noun: string,
  objects: readonly Named[],
  state: string,
  hint: string,
  kind: string = noun.replace(' ', '-'),
): readonly Problem[] {
  const [first] = objects;
  if (first === undefined) return [];
  const problemOf = ({ id }: Named): Problem => ({
    kind,
    subject: id,
    tone: 'warning',
    text: `${noun} ${id} is ${state}`,
    hint: hint.replace('ID', () => id),
  });
  if (objects.length === 1) return [problemOf(first)];
  return [
    {
      ...problemOf(first),
      text: `${noun}s ${idsText(objects)} are ${state}`,
      each: () => objects.map(problemOf),
    },
  ];
}

function stopped(kind: string, processes: Processes = []): readonly Problem[] {
  const down = processes.filter(({ pid }) => pid === 0);
  return warning(kind, down, 'not running', `to start: baton start ${down.map(({ id }) => id).join(' ')}`);
}

/**
 * Omits the rows of stopped local processes. Each is reported once, as stopped, whatever its state is at the
 * leader.
 */
function notStopped<Row extends Named>(rows: readonly Row[], processes: Processes = []): readonly Row[] {
  const down = new Set(processes.filter(({ pid }) => pid === 0).map(({ id }) => id));
  return rows.filter(({ id }) => !down.has(id));
}

/** Returns the running local processes that the leader does not list. */
function unknownTo(rows: readonly Named[], processes: Processes = []): readonly Named[] {
  const known = new Set(rows.map(({ id }) => id));
  return processes.filter(({ id, pid }) => pid !== 0 && !known.has(id));
}

const idsText = (objects: readonly Named[]): string => keysText(objects.map(({ id }) => id));
