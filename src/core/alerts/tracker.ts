/**
 * Decides which alerts one receiver gets, and when (docs/internals/adr/0069-alerts.md). The leader
 * (control-plane/upkeep) passes it observations, each a list of the cluster's problems, which are called
 * findings. It sends the messages that `next` returns. The ledger is the replicated part of this state, from
 * which the next leader continues.
 *
 * An alert is `pending` until its problem has lasted at least for the receiver's `afterMs`. It is then `due`,
 * and `sent` after the delivery. A notice is an alert about an event, such as a dead letter: an asynchronous
 * call that has failed for good. A receiver with the format `heartbeat` gets only an empty message at
 * intervals.
 *
 *   AL1  The caller stores the ledger before it sends a message, so the next leader repeats one whose
 *        delivery is uncertain.
 *   AL2  An alert ends only after it was absent for a while from observations that would have shown it.
 *   AL3  A message describes the present, so failed deliveries build no backlog.
 *   AL4  All changes that are due share one message, and messages have a budget.
 *
 * An alert is sent again if it becomes critical, or if more processes or dead letters are affected. The pause
 * between these messages doubles.
 */
import { limits } from '../../lib/limits.ts';
import type { Alert, Failure, Finding, Ledger, Receiver } from '../model/cluster/upkeep.ts';
import { admit, keyOf } from './admission.ts';

/** The leader asks for the next message at this interval. */
export const STEP_MS = 500;
const HOUR_MS = 3_600_000;
/** An open alert, unless it is a notice, is sent again this long after its last message. */
const REMINDER_MS = 24 * HOUR_MS;
/**
 * A pending alert enters the ledger once its problem has lasted this long. A new leader must itself see a
 * stored problem for as long, or for the receiver's `afterMs` if that is less, before the alert fires.
 */
const CONFIRM_MS = 5_000;
/** The longest wait for further changes, which often have the same cause. */
const GATHER_MS = 10_000;
/**
 * How long a problem must be absent before its alert ends (AL2). The time begins at `first`, or at the
 * receiver's `afterMs` if that is less, and doubles with the alert's `repeats` up to `most`. A longer `gapMs`
 * of the alert replaces it.
 */
const QUIET_MS = { first: limits.alertQuietMs, most: HOUR_MS } as const;
/**
 * A problem that returns within this time is flapping, and its alert counts as a repeat. This is also the
 * longest pause between the messages about a problem that keeps getting worse.
 */
const MEMORY_MS = 6 * HOUR_MS;
const RETRY_MS = { first: 1_000, most: limits.alertRetryMs } as const;
const MAX_REPEATS = 16;
/**
 * Open alerts are repeated to Alertmanager at this interval. It keeps them in memory, and expects them again
 * every 30 s to 3 min (https://prometheus.io/docs/alerting/clients).
 */
const REFRESH_MS = 30_000;

export interface Observation {
  /** The present problems, with each key (`keyOf`) at most once. */
  readonly findings: readonly Finding[];
  /** Whether the observer could have missed this problem, as a new leader can. */
  readonly mayMiss: (alert: Finding) => boolean;
}

export interface Message {
  readonly firing: readonly Alert[];
  readonly resolved: readonly Alert[];
}

/** An alert, with the observations of this leader. */
interface Track {
  alert: Alert;
  /** The problem as it was last observed, or undefined if the last observation lacked it. */
  finding?: Finding | undefined;
  /** When this leader first observed the problem. */
  firstSeenMs?: number;
  /** Since when the problem has been absent. */
  absentMs?: number | undefined;
  /** Since when the problem has been worse than in the last message. */
  worseMs?: number | undefined;
}

export class AlertTracker {
  readonly #receiver: Pick<Receiver, 'format' | 'afterMs'>;
  readonly #tracks = new Map<string, Track>();
  /** The alerts that have ended lately, by which flapping is recognized. */
  #ended: Ledger['ended'];
  /**
   * When the budget of messages is full again (AL4). Each message moves this time further ahead, except those
   * to Alertmanager and heartbeats, which have no budget.
   */
  #refilledMs: number;
  /** The failure of the last delivery, with the time of the retry. */
  #failure: Failure | undefined;
  #observedMs: number;
  #deliveredMs = Number.NEGATIVE_INFINITY;
  /** Since when due alerts have been waiting for further changes to share their message. */
  #gatheringMs: number | undefined;

  /**
   * Continues from a stored ledger. Its times are bounded, because the clock of its writer may have been
   * ahead.
   */
  constructor(
    receiver: Pick<Receiver, 'format' | 'afterMs'>,
    { alerts, ended, refilledMs, failure }: Ledger,
    nowMs: number,
  ) {
    this.#receiver = receiver;
    for (const alert of alerts) {
      const times = { sinceMs: Math.min(alert.sinceMs, nowMs), sentMs: Math.min(alert.sentMs, nowMs) };
      this.#tracks.set(keyOf(alert), { alert: { ...alert, ...times } });
    }
    this.#ended = ended.map((one) => ({ ...one, atMs: Math.min(one.atMs, nowMs) }));
    const writtenMs = Math.max(
      nowMs,
      ...alerts.map(({ sentMs }) => sentMs),
      ...ended.map(({ atMs }) => atMs),
    );
    const refillMs = refilledMs - writtenMs;
    // Only a wrong clock gives a longer wait than the rules allow.
    this.#refilledMs = nowMs + (refillMs > limits.alertBurst * limits.alertIntervalMs ? 0 : refillMs);
    this.#failure =
      failure && failure.retryMs > nowMs + RETRY_MS.most ? { ...failure, retryMs: nowMs } : failure;
    this.#observedMs = nowMs;
  }

  /** The state to store. It changes with the phases of alerts, and not with each observation. */
  get ledger(): Ledger {
    const alerts = [...this.#tracks.values()]
      .map(({ alert }) => alert)
      .filter(({ phase, sinceMs }) => phase !== 'pending' || this.#observedMs - sinceMs >= CONFIRM_MS);
    return { alerts, ended: this.#ended, refilledMs: this.#refilledMs, failure: this.#failure };
  }

  /** Applies an observation. Do not call this between {@link next} and the outcome of that message. */
  observe({ findings, mayMiss }: Observation, nowMs: number): void {
    this.#observedMs = nowMs;
    const present = admit(
      findings,
      [...this.#tracks.values()].map(({ alert }) => alert),
    );
    for (const [key, finding] of present)
      this.#onPresent(this.#tracks.get(key) ?? this.#begin(finding), finding);
    for (const [key, track] of this.#tracks)
      if (!present.has(key)) this.#onAbsent(track, mayMiss(track.alert));
  }

  #begin(finding: Finding): Track {
    const key = keyOf(finding);
    const earlier = this.#ended.find((one) => one.key === key && this.#observedMs - one.atMs < MEMORY_MS);
    const repeats = earlier === undefined ? 0 : Math.min(earlier.repeats + 1, MAX_REPEATS);
    const track: Track = {
      alert: { ...finding, phase: 'pending', sinceMs: this.#observedMs, sentMs: 0, repeats },
    };
    this.#tracks.set(key, track);
    return track;
  }

  #onPresent(track: Track, finding: Finding): void {
    const nowMs = this.#observedMs;
    const alert = { ...track.alert, relearnMs: Math.max(track.alert.relearnMs, finding.relearnMs) };
    const isWorse = (finding.level ?? 0) > (alert.level ?? 0) || isEscalated(alert, finding);
    track.alert = alert;
    track.finding = finding;
    track.firstSeenMs ??= nowMs;
    track.absentMs = undefined;
    track.worseMs = isWorse && alert.phase === 'sent' ? (track.worseMs ?? nowMs) : undefined;
    if (alert.phase === 'due' || nowMs < this.#changeMs(track)) return;
    const repeats = Math.min(alert.repeats + Number(track.worseMs !== undefined), MAX_REPEATS);
    track.alert = { ...updated(alert, finding), phase: 'due', repeats };
  }

  /**
   * Handles an observation that lacks the problem. An alert that has fired ends only after the problem has
   * been absent for a while (AL2).
   */
  #onAbsent(track: Track, mayBeMissed: boolean): void {
    track.finding = undefined;
    track.worseMs = undefined;
    // A pending alert that this leader has seen counts as absent even if the observation may have missed it.
    // Otherwise two short problems, such as two restarts of an upgrade, would count as one that has lasted.
    const isInterrupted = track.alert.phase === 'pending' && track.firstSeenMs !== undefined;
    track.absentMs = mayBeMissed && !isInterrupted ? undefined : (track.absentMs ?? this.#observedMs);
    if (!this.#isOver(track)) return;
    const { alert } = track;
    const endsSilently = alert.isNotice === true && alert.phase === 'sent' && !this.#isAlertmanager;
    if (alert.phase === 'pending' || endsSilently) this.#tracks.delete(keyOf(alert));
    else track.alert = { ...alert, phase: 'due' };
  }

  /** Returns when the alert fires, is repeated or ends, if the observations stay the same. */
  #changeMs({ alert, finding, firstSeenMs = 0, absentMs = Infinity, worseMs }: Track): number {
    const { afterMs } = this.#receiver;
    const { phase, sinceMs, sentMs, repeats, gapMs = 0, patienceMs = 0 } = alert;
    const doubled = (ms: number, mostMs: number): number => Math.min(ms * 2 ** repeats, mostMs);
    if (finding === undefined) {
      const quietMs = phase === 'pending' ? 0 : doubled(Math.min(afterMs, QUIET_MS.first), QUIET_MS.most);
      return absentMs + Math.max(gapMs, quietMs);
    }
    if (phase === 'pending') {
      const waitMs = Math.max(afterMs, patienceMs, finding.patienceMs ?? 0);
      return Math.max(sinceMs + waitMs, firstSeenMs + Math.min(afterMs, CONFIRM_MS));
    }
    if (worseMs !== undefined) return Math.max(worseMs + afterMs, sentMs + doubled(afterMs, MEMORY_MS));
    return alert.isNotice ? Infinity : sentMs + REMINDER_MS;
  }

  #isOver(track: Track): boolean {
    return track.finding === undefined && this.#observedMs >= this.#changeMs(track);
  }

  get #isAlertmanager(): boolean {
    return this.#receiver.format === 'alertmanager';
  }

  /**
   * Returns the message to send now, if any. Store the ledger first (AL1), and report the outcome. A
   * heartbeat's message is empty.
   */
  next(nowMs: number): Message | undefined {
    if (nowMs < (this.#failure?.retryMs ?? 0)) return undefined;
    const { format, afterMs } = this.#receiver;
    if (format === 'heartbeat')
      return nowMs >= this.#deliveredMs + afterMs - STEP_MS ? { firing: [], resolved: [] } : undefined;
    const open = [...this.#tracks.values()].filter(({ alert }) => alert.phase !== 'pending');
    const due = open.filter(
      (track) => track.alert.phase === 'due' && (track.finding !== undefined || this.#isOver(track)),
    );
    if (this.#isAlertmanager) {
      // Alertmanager groups and limits the notifications itself.
      const needsRefresh = open.length > 0 && nowMs >= this.#deliveredMs + REFRESH_MS;
      return due.length > 0 || needsRefresh ? this.#messageOf(open) : undefined;
    }
    this.#gatheringMs = due.length === 0 ? undefined : (this.#gatheringMs ?? nowMs);
    if (this.#gatheringMs === undefined || this.#expectsMore(nowMs, this.#gatheringMs + GATHER_MS))
      return undefined;
    const hasBudget = this.#refilledMs - nowMs <= (limits.alertBurst - 1) * limits.alertIntervalMs;
    return hasBudget ? this.#messageOf(due) : undefined;
  }

  /** Whether another alert will become due before `untilMs`, so that the message should wait for it. */
  #expectsMore(nowMs: number, untilMs: number): boolean {
    const isNear = (track: Track): boolean => track.alert.phase !== 'due' && this.#changeMs(track) <= untilMs;
    return nowMs < untilMs && [...this.#tracks.values()].some(isNear);
  }

  /**
   * Builds a message from the present state of the alerts, so that failed deliveries build no backlog (AL3).
   */
  #messageOf(tracks: readonly Track[]): Message {
    for (const track of tracks)
      if (track.alert.phase === 'due' && track.finding !== undefined)
        track.alert = updated(track.alert, track.finding);
    const firing = tracks.filter((track) => !this.#isOver(track)).map(({ alert }) => alert);
    return {
      firing: firing.sort((a, b) => a.severity.localeCompare(b.severity)),
      resolved: tracks.filter((track) => this.#isOver(track)).map(({ alert }) => alert),
    };
  }

  /** Call this when the message from {@link next} has reached the receiver. */
  delivered({ firing, resolved }: Message, nowMs: number): void {
    for (const alert of firing) {
      const track = this.#tracks.get(keyOf(alert));
      if (track?.alert.phase === 'due') track.alert = { ...alert, phase: 'sent', sentMs: nowMs };
    }
    for (const alert of resolved) {
      const key = keyOf(alert);
      this.#tracks.delete(key);
      const others = this.#ended.filter((one) => one.key !== key);
      this.#ended = [...others, { key, atMs: nowMs, repeats: alert.repeats }].slice(-limits.namedAlerts);
    }
    if (!this.#isAlertmanager && this.#receiver.format !== 'heartbeat')
      this.#refilledMs = Math.max(this.#refilledMs, nowMs) + limits.alertIntervalMs;
    this.#deliveredMs = nowMs;
    this.#gatheringMs = undefined;
    this.#failure = undefined;
  }

  /**
   * Call this when a delivery has failed.
   * @param askedMs the receiver's `Retry-After`
   */
  failed(reason: string, askedMs: number, nowMs: number): void {
    const { format, afterMs } = this.#receiver;
    const count = (this.#failure?.count ?? 0) + 1;
    const backoffMs = Math.min(
      RETRY_MS.first * 2 ** (count - 1),
      RETRY_MS.most,
      format === 'heartbeat' ? afterMs : Infinity,
    );
    this.#failure = {
      count,
      reason,
      retryMs: nowMs + Math.max(backoffMs, Math.min(askedMs, RETRY_MS.most)),
    };
  }

  /** Call this when a test message has reached the receiver. */
  endBackoff(): void {
    this.#failure = undefined;
  }
}

const isEscalated = (alert: Alert, { severity }: Finding): boolean =>
  alert.severity === 'warning' && severity === 'critical';

/**
 * Returns the alert with the facts of a newer finding. Once the alert has fired, its severity never falls,
 * because that is part of its identity in Alertmanager.
 */
function updated(alert: Alert, finding: Finding): Alert {
  const next = { ...alert, ...finding, relearnMs: alert.relearnMs };
  if (alert.phase === 'pending') return next;
  return isEscalated(alert, finding) ? { ...next, wasWarning: true } : { ...next, severity: alert.severity };
}
