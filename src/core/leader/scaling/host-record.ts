/**
 * The results of one function's work on each worker (docs/internals/adr/0067-hosts-are-judged-by-real-work.md). The record outlives
 * sandboxes and revisions.
 *
 *   HZ1  a worker is suspect after one failed start, or after several failed requests;
 *   HZ2  it is avoided once the same code works on another host. A sandbox that still runs there must fail again after that, because an
 *        outage of all hosts may just have ended. Without such a sandbox, the latest failure must be its own;
 *   HZ3  if a suspect worker recovers by itself, the fault was no host's, and the other suspicions end too;
 *   HZ4  after a growing pause, the worker is due for another attempt;
 *   HZ5  only requests through the same data planes are compared. Each prefers near sandboxes, and may have callers of its own;
 *   HZ6  stalled requests make one worker suspect before they time out. They may only be slow, so a verdict still needs failures.
 */
import type { DataPlaneId } from '../../../lib/ids.ts';
import { TokenBucket } from '../../../lib/token-bucket.ts';
import type { FunctionSpec } from '../../model/function.ts';
import type { WorkerNode } from '../nodes.ts';

/**
 * Two kinds have no successes, so they stay suspicions. `contact`: a data plane cannot use a sandbox, or a start waits for a disk; other
 * checks name those faults. `release`: a release command, which is never repeated.
 */
export type Work = 'requests' | 'starts' | 'contact' | 'release' | `process ${string}`;

/** HZ1: failed requests in a row. Each false alarm adds one, for a function that fails now and then on every host. */
const STREAK = { least: 3, most: 20, forgottenMs: 600_000 } as const;
/** HZ1: a shorter burst of errors is ignored. */
const LASTING_MS = 1_000;
/** HZ1: with successes in between, it takes this many times the failures. */
const SCATTERED_FACTOR = 4;
const RECOVERY_SUCCESSES = 8;
/** HZ2: reports of different data planes arrive out of order within this time. */
const REORDER_MS = 500;
/** HZ2: the successes elsewhere must be less likely than this at the suspect's failure rate. */
const CHANCE = 1e-6;
/** HZ4 */
const PAUSE_MS = { requests: 180_000, release: 600_000, others: 60_000, most: 600_000 } as const;
/** HZ4: an attempt may fail a request, so a function that is rarely called first needs this many successes elsewhere. */
const SUCCESSES_PER_ATTEMPT = 20;
const FORGOTTEN_MS = { due: 900_000, any: 86_400_000 } as const;
/** Starts on another host before there is a verdict. */
const COMPARISONS = { burst: 3, perSecond: 1 / 600 } as const;
/** HZ6: after a false alarm, stalls are ignored until there has been none for this long. */
const SLOW_MS = 600_000;
const MAX_TROUBLES = 16;
const MAX_AVOIDED = 8;

export interface Attempt {
  readonly worker: WorkerNode;
  readonly work: Work;
  /** Compared by identity: one revision with one set of secrets, or the plan of a trial. A release command has none. */
  readonly spec: FunctionSpec | undefined;
  /** Of a request. */
  readonly via?: DataPlaneId;
}

export interface Failure extends Attempt {
  readonly reason: string;
  /** Of a request. */
  readonly sentMs?: number;
  /** Its caller left, which a caller may do for any reason. */
  readonly isAbandoned?: boolean;
  /** It had started, and then exited. That also happens on sound hosts. */
  readonly isCrash?: boolean;
  /** Of a start: another one has succeeded when it has run for this long. */
  readonly provenMs?: number;
}

/** One kind of work on one worker, from its first failure until it has recovered. */
class Episode {
  verdict: 'open' | 'suspect' | 'avoided' = 'open';
  last: Failure;
  readonly sinceMs: number;
  failedMs: number;
  attempts = 0;
  failures = 0;
  /** Failures other than abandoned requests. */
  errors = 0;
  failuresInARow = 0;
  successesInARow = 0;
  /** HZ5 */
  readonly failedVia: Set<DataPlaneId | undefined> = new Set();
  /** Successes on other hosts since it became suspect. Once it is avoided: since its last failure. */
  elsewhere = 0;
  elsewhereSinceMs = 0;
  /** HZ2: the work has not failed on another host since its last failure. */
  isLatest = true;
  /** HZ6: its first requests may fail long after an outage has ended. */
  beganWithStalls = false;
  /** Where the work has succeeded. */
  witness: WorkerNode | undefined = undefined;
  pauseMs: number;
  retryMs: number = Number.POSITIVE_INFINITY;

  constructor(first: Failure, nowMs: number) {
    this.last = first;
    this.sinceMs = nowMs;
    this.failedMs = nowMs;
    this.pauseMs =
      first.work === 'requests' || first.work === 'release' ? PAUSE_MS[first.work] : PAUSE_MS.others;
  }

  get worker(): WorkerNode {
    return this.last.worker;
  }

  get work(): Work {
    return this.last.work;
  }

  /** The callers of long polls cause that at a working sandbox. */
  get isMostlyAbandoned(): boolean {
    return 2 * this.errors < this.failures;
  }

  /** HZ2 */
  get worksElsewhere(): boolean {
    if (this.work === 'requests' && this.failures < STREAK.least) return false;
    if (this.isMostlyAbandoned && this.elsewhere < RECOVERY_SUCCESSES) return false;
    return (1 - this.failures / this.attempts) ** this.elsewhere < CHANCE;
  }

  /** HZ4 */
  isDue(nowMs: number): boolean {
    return nowMs >= this.retryMs && (this.work !== 'requests' || this.elsewhere >= SUCCESSES_PER_ATTEMPT);
  }

  /** HZ4. Call this when an attempt begins or fails. */
  postpone(nowMs: number): void {
    // Starts that fail everywhere have their own backoff (failures.ts).
    const grows = this.verdict === 'avoided' || (this.verdict === 'suspect' && this.work === 'requests');
    if (grows && nowMs >= this.retryMs) this.pauseMs *= 2;
    this.retryMs = nowMs + Math.min(PAUSE_MS.most, this.pauseMs);
  }
}

export type Trouble = Readonly<Episode>;

export class HostRecord {
  /** The worker of its latest success. */
  workedOn: WorkerNode | undefined = undefined;
  /** HZ3: requests that were sent before this time may still time out, and do not count. */
  recoveredMs: number = Number.NEGATIVE_INFINITY;
  #episodes: Episode[] = [];
  #streak: number = STREAK.least;
  #falseAlarmMs = Number.NEGATIVE_INFINITY;
  /** HZ6: since the latest success. */
  #stalls: { readonly worker: WorkerNode; readonly sinceMs: number; count: number } | undefined;
  #slowUntilMs = Number.NEGATIVE_INFINITY;
  #comparisons: TokenBucket | undefined;
  readonly #onVerdict: (trouble: Trouble, isAvoided: boolean) => void;

  constructor(onVerdict: (trouble: Trouble, isAvoided: boolean) => void) {
    this.#onVerdict = onVerdict;
  }

  /** Those of suspect and avoided workers. */
  get troubles(): Trouble[] {
    return this.#episodes.filter(({ verdict }) => verdict !== 'open');
  }

  /** Also one without a verdict. */
  troubleOn(worker: WorkerNode, work: Work): Trouble | undefined {
    return this.#find(worker, work);
  }

  /** The number of hosts where this work fails without a verdict. */
  suspectHosts(work: Work): number {
    const suspects = this.#episodes.filter((one) => one.work === work && one.verdict === 'suspect');
    return new Set(suspects.map(({ worker }) => worker.host)).size;
  }

  /** @returns false: the function has had enough starts of this kind for now */
  takeComparison(nowMs: number): boolean {
    this.#comparisons ??= new TokenBucket(COMPARISONS.burst, COMPARISONS.perSecond, nowMs);
    return this.#comparisons.take(nowMs);
  }

  failed(failure: Failure, nowMs: number): void {
    const episode = this.#find(failure.worker, failure.work) ?? this.#begin(failure, nowMs);
    if (episode.verdict === 'avoided' || episode.last.spec !== failure.spec) episode.elsewhere = 0;
    const others = this.#episodes.filter(
      ({ work, worker }) => work === failure.work && worker.host !== failure.worker.host,
    );
    for (const other of others) other.isLatest = false;
    episode.isLatest = true;
    episode.last = failure;
    episode.failedVia.add(failure.via);
    episode.failedMs = nowMs;
    episode.attempts++;
    episode.failures++;
    episode.failuresInARow++;
    episode.successesInARow = 0;
    if (failure.isAbandoned !== true) episode.errors++;
    episode.postpone(nowMs);
    if (episode.verdict === 'open' && this.#keepsFailing(episode, nowMs)) episode.verdict = 'suspect';
    // HZ2: a request may time out after the end of an outage. Waiting for a later one fails more, so it takes a sign of an outage.
    const mayBeOutage = episode.beganWithStalls || others.some(({ verdict }) => verdict !== 'avoided');
    const evidenceMs = mayBeOutage ? (failure.sentMs ?? nowMs) : nowMs;
    if (evidenceMs - episode.elsewhereSinceMs >= REORDER_MS) this.#judge(episode);
  }

  /** HZ6. @returns whether the worker has become suspect */
  stalled(attempt: Attempt, nowMs: number): boolean {
    const { worker, work, via } = attempt;
    if (nowMs < this.#slowUntilMs) {
      this.#slowUntilMs = nowMs + SLOW_MS;
      return false;
    }
    if (this.suspectHosts(work) > 0 || this.#find(worker, work) !== undefined) return false;
    if (this.#stalls?.worker !== worker) this.#stalls = { worker, sinceMs: nowMs, count: 0 };
    if (++this.#stalls.count < STREAK.least || nowMs - this.#stalls.sinceMs < LASTING_MS) return false;
    const episode = this.#begin({ reason: '', ...attempt }, nowMs);
    episode.verdict = 'suspect';
    episode.beganWithStalls = true;
    episode.failedVia.add(via);
    episode.postpone(nowMs);
    return true;
  }

  /** @param isServing whether the same code still gets requests on that worker */
  succeeded(attempt: Attempt, nowMs: number, isServing: (worker: WorkerNode) => boolean): void {
    const { worker, work, spec, via } = attempt;
    this.workedOn = worker;
    this.#stalls = undefined;
    if (this.#episodes.length === 0) return;
    const own = this.#find(worker, work);
    if (own !== undefined) return this.#recover(own, nowMs);
    for (const other of this.#episodes) {
      if (other.work !== work || other.worker.host === worker.host || other.verdict === 'open') continue;
      if (other.verdict === 'suspect' && (other.last.spec !== spec || !other.failedVia.has(via))) continue;
      if (other.elsewhere++ === 0) other.elsewhereSinceMs = nowMs;
      other.witness = worker;
      const isOnlySuspect = other.verdict === 'suspect' && other.isLatest && this.suspectHosts(work) === 1;
      if (isOnlySuspect && !isServing(other.worker)) this.#judge(other);
    }
  }

  /** Drops old evidence, and suspicions that the loss of their worker explains. */
  expire(nowMs: number): void {
    this.#episodes = this.#episodes.filter(
      (one) =>
        nowMs - one.failedMs < FORGOTTEN_MS.any &&
        !one.isDue(nowMs - FORGOTTEN_MS.due) &&
        (one.verdict === 'avoided' || one.worker.state === 'alive'),
    );
  }

  #find(worker: WorkerNode, work: Work): Episode | undefined {
    return this.#episodes.find((one) => one.worker === worker && one.work === work);
  }

  #begin(failure: Failure, nowMs: number): Episode {
    const undecided = this.#episodes.filter(({ verdict }) => verdict !== 'avoided');
    for (const other of undecided) if (other.work === failure.work) other.elsewhere = 0;
    if (this.#episodes.length === MAX_TROUBLES)
      this.#episodes = this.#episodes.filter((one) => one !== undecided[0]);
    const episode = new Episode(failure, nowMs);
    this.#episodes.push(episode);
    return episode;
  }

  /** HZ1 */
  #keepsFailing({ work, sinceMs, failures, failuresInARow }: Episode, nowMs: number): boolean {
    if (work !== 'requests') return true;
    if (nowMs - this.#falseAlarmMs >= STREAK.forgottenMs) this.#streak = STREAK.least;
    const isEnough = failuresInARow >= this.#streak || failures >= SCATTERED_FACTOR * this.#streak;
    return isEnough && nowMs - sinceMs >= LASTING_MS;
  }

  /** HZ2 */
  #judge(episode: Episode): void {
    if (episode.verdict !== 'suspect' || !episode.worksElsewhere) return;
    if (this.#episodes.filter(({ verdict }) => verdict === 'avoided').length === MAX_AVOIDED) return;
    episode.verdict = 'avoided';
    this.#onVerdict(episode, true);
  }

  #recover(episode: Episode, nowMs: number): void {
    const { work, verdict } = episode;
    episode.attempts++;
    episode.failuresInARow = 0;
    if (episode.failures === 0) this.#slowUntilMs = nowMs + SLOW_MS;
    else if (work === 'requests' && ++episode.successesInARow < RECOVERY_SUCCESSES) return;
    // HZ3
    const isShared = (one: Episode): boolean =>
      verdict === 'suspect' && one.work === work && one.verdict !== 'avoided';
    this.#episodes = this.#episodes.filter((one) => one !== episode && !isShared(one));
    if (verdict === 'avoided') return this.#onVerdict(episode, false);
    if (work !== 'requests' || episode.failures === 1) return;
    if (verdict === 'suspect') this.recoveredMs = nowMs;
    this.#streak = Math.min(STREAK.most, this.#streak + 1);
    this.#falseAlarmMs = nowMs;
  }
}
