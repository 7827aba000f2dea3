/**
 * The leader's service that runs the triggers of all functions during one term, and the API's backend for
 * them (ADR 38). A trigger enqueues asynchronous calls on a schedule (schedule.ts), or for the messages of a
 * stream (stream.ts). This file starts and stops them as functions change. Each stores its position, or
 * cursor, with the calls, so the next leader continues from it.
 */
import { createHash } from 'node:crypto';
import { invalidField } from '../../api/resources/invalid.ts';
import { doubtsAbout } from '../../api/resources/function-keys/schedule-dialects.ts';
import type { TriggerBackend, TriggerView } from '../../api/server/backend.ts';
import type { Applied, FunctionChange } from '../../core/metadata/metadata-state.ts';
import type { FunctionRecord } from '../../core/model/function.ts';
import {
  identityOf,
  isSchedule,
  positionOf,
  triggerText,
  type Trigger,
} from '../../core/model/functions/trigger.ts';
import { holdReason, holdWarnings, streamWarnings } from '../../core/triggers/changes.ts';
import type { StreamStart } from '../../core/triggers/position.ts';
import { BatonError, explain, isBatonError } from '../../lib/errors.ts';
import type { FunctionName, FunctionUid } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';
import { holdsWithin, sleep, within } from '../../lib/waiting.ts';
import type { MessageSources } from '../../ports/message-sources.ts';
import type { Timer } from '../../ports/system.ts';
import type { LeaderService } from '../leader/service.ts';
import type { TriggerHost } from './host.ts';
import { tickRequest } from './requests.ts';
import type { RunningTrigger } from './running.ts';
import { CURSORS, RunningSchedule } from './schedule.ts';
import { STREAM_CURSORS } from './stream-cursor.ts';
import { RunningStream } from './stream.ts';
import { Ticker } from './ticker.ts';
import { cancelRemovedTicks } from './waiting-ticks.ts';

const UPCOMING = 3;
/** A reply waits this long for new triggers to store their position. */
const START_MS = 4_000;
const START_POLL_MS = 10;
/**
 * Cursors that a killed leader left behind are removed this long after an election, if the new leader has
 * found any trigger to run.
 */
const SWEEP_MS = 60_000;
const FORGET = { attempts: 20, pauseMs: 3_000 } as const;
const MAX_PROBLEMS = 20;

const noSource = (): Promise<never> => Promise.reject(new Error('the leader has no sources'));
const NO_SOURCES: MessageSources = {
  names: [],
  checkFiles: () => undefined,
  consume: noSource,
  forget: noSource,
};

const keyOf = (name: FunctionName, trigger: Trigger): string =>
  createHash('sha256')
    .update(`${name} ${positionOf(trigger)}`)
    .digest('hex')
    .slice(0, 12);

export class Triggers implements LeaderService, TriggerBackend {
  readonly #host: TriggerHost;
  readonly #sources: MessageSources;
  readonly #ticker: Ticker;
  /** The running triggers of each function that has any, in the order of its setting. */
  readonly #running = new Map<FunctionUid, readonly RunningTrigger[]>();
  /** The last steps of removed schedules, which may still enqueue a tick. */
  readonly #lastSteps = new Set<Promise<unknown>>();
  /**
   * The changes that wait until this leader has started the triggers of the earlier term. Only a running
   * trigger can be found as removed, and have its position deleted.
   */
  #deferred: FunctionChange[] | undefined = [];
  #sweepTimer: Timer | undefined;

  constructor(host: TriggerHost, sources: MessageSources = NO_SOURCES) {
    this.#host = host;
    this.#sources = sources;
    this.#ticker = new Ticker(host.clock);
  }

  start(): void {
    const { term, clock } = this.#host;
    const resume = (record: FunctionRecord): void => {
      if (record.settings?.triggers !== undefined) this.#changed(record.uid, record, false);
    };
    term.forEach(term.raft.state.records(), resume, () => {
      for (const { uid, record, isRestored } of this.#deferred ?? []) this.#changed(uid, record, !isRestored);
      this.#deferred = undefined;
      if (this.#running.size > 0)
        this.#sweepTimer = clock.after(SWEEP_MS, () => void this.#sweep().catch(() => undefined));
    });
  }

  stop(): void {
    this.#sweepTimer?.cancel();
    this.#ticker.stop();
    for (const all of this.#running.values()) for (const running of all) running.stop();
    this.#running.clear();
  }

  applied({ change }: Applied): void {
    if (change === undefined) return;
    if (this.#deferred === undefined) this.#changed(change.uid, change.record, !change.isRestored);
    else this.#deferred.push(change);
  }

  /**
   * Starts, updates and removes a function's triggers to match its record.
   * @param record is undefined if the function was deleted
   * @param isNew is false if its triggers come from an earlier term or a backup
   */
  #changed(uid: FunctionUid, record: FunctionRecord | undefined, isNew: boolean): void {
    const before = this.#running.get(uid) ?? [];
    const after = (record?.settings?.triggers ?? []).map((trigger, index) => {
      const name = record?.name as FunctionName;
      const key = keyOf(name, trigger);
      const running =
        before.find(({ owner }) => owner.key === key) ?? this.#begin({ uid, name, key }, trigger, isNew);
      const earlier = running.trigger;
      running.trigger = trigger;
      running.index = index;
      running.suspendedBecause = record && holdReason(record, trigger);
      if (running instanceof RunningStream && identityOf(earlier) !== identityOf(trigger)) running.refilter();
      return running;
    });
    const schedules = (
      all: readonly RunningTrigger[],
      except: readonly RunningTrigger[],
    ): RunningSchedule[] =>
      all
        .filter((running) => running instanceof RunningSchedule)
        .filter((running) => !except.includes(running));
    for (const added of schedules(after, before)) {
      const replaced = schedules(before, after).find(({ trigger }) => trigger.path === added.trigger.path);
      if (replaced !== undefined) added.succeed(replaced);
    }
    if (after.length === 0) this.#running.delete(uid);
    else this.#running.set(uid, after);
    for (const running of before) if (!after.includes(running)) void this.#remove(running);
  }

  /**
   * Returns the reasons why these triggers cannot run here, each with its fix. A store or a source that is
   * only down is no such reason.
   */
  async obstacles(name: FunctionName, triggers: readonly Trigger[]): Promise<BatonError[]> {
    const found: BatonError[] = [];
    const { names } = this.#sources;
    for (const [index, trigger] of triggers.entries()) {
      if (isSchedule(trigger) || names.includes(trigger.source)) continue;
      found.push(
        invalidField(
          `triggers.${index}.source`,
          `the cluster has no source ${trigger.source}`,
          `${names.length === 0 ? '' : `use ${names.join(' or ')}, or `}add it to the replicas’ key sources; baton up and baton dev take --source ${trigger.source}=nats://HOST:PORT`,
        ),
      );
    }
    try {
      await this.#host.calls.records.info(() => false);
    } catch (error) {
      if (!isBatonError(error, 'unsupported')) return found;
      const { message, hint = '' } = error;
      found.push(
        new BatonError('unsupported', `${name}: triggers cannot run: ${message}`, {
          fields: { path: 'triggers' },
          hint,
        }),
      );
    }
    return found;
  }

  /**
   * Call this after a deployment. It waits for new triggers to start, cancels the waiting calls of a removed
   * schedule unless another has the same path, and returns warnings for the user.
   */
  async deployed(record: FunctionRecord, before: FunctionRecord | undefined): Promise<string[]> {
    const { uid, name, settings: { triggers = [] } = {} } = record;
    const { calls, clock } = this.#host;
    const earlier = before?.settings?.triggers ?? [];
    const figures = calls.index?.scheduler.queues.get(uid)?.figures(clock.wall());
    const warnings = [
      ...triggers
        .filter(isSchedule)
        .flatMap((one) => doubtsAbout(one).map((doubt) => `${triggerText(one)}: ${doubt}`)),
      ...holdWarnings(record),
      ...(before === undefined ? [] : streamWarnings(earlier, triggers, figures?.waiting ?? 0)),
    ];
    if (triggers.length > 0) await this.started(uid);
    const identities = new Set(triggers.map(identityOf));
    const isRemoved = earlier.some((one) => isSchedule(one) && !identities.has(identityOf(one)));
    // The retry of a deployment finds the schedule already removed.
    if (!isRemoved && !(before?.generation === record.generation && figures !== undefined)) return warnings;
    await within(clock, START_MS, Promise.all(this.#lastSteps));
    const keys = triggers.map((trigger) => keyOf(name, trigger));
    const ticks = await cancelRemovedTicks(calls, record, keys).catch((error: unknown) => [
      `calls of a removed schedule may still be waiting (${explain(error)}); see baton calls ${name}`,
    ]);
    return [...warnings, ...ticks];
  }

  async started(uid: FunctionUid): Promise<void> {
    const haveStarted = (): boolean =>
      this.#deferred === undefined && (this.#running.get(uid) ?? []).every(({ hasStarted }) => hasStarted);
    await holdsWithin(this.#host.clock, haveStarted, { everyMs: START_POLL_MS, timeoutMs: START_MS });
  }

  view({ uid }: FunctionRecord): TriggerView[] {
    return (this.#running.get(uid) ?? []).map((running) => viewOf(running, UPCOMING));
  }

  failing(isShown: (name: FunctionName) => boolean): TriggerView[] {
    const all = [...this.#running.values()]
      .flat()
      .filter((running) => running.shownProblem !== '' && isShown(running.owner.name));
    return all.slice(0, MAX_PROBLEMS).map((running) => viewOf(running, 0));
  }

  soonest(isShown: (name: FunctionName) => boolean): TriggerView[] {
    const rank = (running: RunningTrigger): number =>
      running.shownProblem !== '' ? 0 : running instanceof RunningSchedule ? running.dueMs : Number.MAX_VALUE;
    const all = [...this.#running.values()].flat().filter(({ owner }) => isShown(owner.name));
    return all
      .sort((a, b) => rank(a) - rank(b))
      .slice(0, limits.overviewRows)
      .map((running) => viewOf(running, 1));
  }

  /** Calls the function now as one of its schedules would: that at `index`, or else the first. */
  async fire(
    record: FunctionRecord,
    index: number | undefined,
    requestId: string,
  ): Promise<{ id: string; trigger: string }> {
    const { uid, name, settings: { triggers = [], preview } = {} } = record;
    const schedule = index === undefined ? triggers.find(isSchedule) : triggers[index];
    if (schedule === undefined || !isSchedule(schedule)) {
      const choices = triggers.flatMap((one, at) => (isSchedule(one) ? [`${at} (${triggerText(one)})`] : []));
      if (choices.length > 0)
        throw invalidField(
          'index',
          `trigger ${index} of ${name} is not a schedule`,
          `use ${choices.join(' or ')}`,
        );
      const advice =
        preview === undefined ? 'add one with the key triggers, or' : 'a preview has no triggers;';
      throw new BatonError('not-found', `${name} has no schedule`, {
        hint: `${advice} run baton invoke --async ${name}`,
      });
    }
    const request = tickRequest(schedule, 'manual', this.#host.clock.wall());
    return {
      id: await this.#host.submit(uid, { key: ['fired', requestId], ...request }),
      trigger: triggerText(schedule),
    };
  }

  async continueFrom(
    { uid, name }: FunctionRecord,
    index: number,
    from: StreamStart,
    requestId: string,
  ): Promise<{ trigger: string }> {
    // A new leader first has to find that the trigger waits.
    await this.started(uid);
    const running = this.#running.get(uid)?.[index];
    if (!(running instanceof RunningStream))
      throw invalidField(
        'index',
        `trigger ${index} of ${name} does not read a stream`,
        'baton status prints the command for a trigger that waits',
      );
    await running.continueFrom(from, requestId);
    return { trigger: triggerText(running.trigger) };
  }

  #begin(owner: RunningTrigger['owner'], trigger: Trigger, isNew: boolean): RunningTrigger {
    if (!isSchedule(trigger)) return new RunningStream(this.#host, owner, trigger, this.#sources, isNew);
    const schedule = new RunningSchedule(this.#host, owner, trigger);
    this.#ticker.add(schedule);
    return schedule;
  }

  async #remove(running: RunningTrigger): Promise<void> {
    const { clock, logger } = this.#host;
    const { name, key } = running.owner;
    running.stop();
    if (running instanceof RunningSchedule) {
      const { advancing = Promise.resolve() } = running;
      this.#ticker.delete(running);
      this.#lastSteps.add(advancing);
      void advancing.then(() => this.#lastSteps.delete(advancing));
    }
    for (let attempt = 1; ; attempt++) {
      try {
        return await running.forget();
      } catch (error) {
        await sleep(clock, FORGET.pauseMs);
        const isBack = [...this.#running.values()].some((all) => all.some(({ owner }) => owner.key === key));
        if (isBack) return;
        if (attempt < FORGET.attempts && !this.#host.term.isOver) continue;
        const fields = { function: name, trigger: triggerText(running.trigger), error: explain(error) };
        return logger.warn(fields, 'cannot delete the position of a removed trigger');
      }
    }
  }

  /** Removes the cursors that belong to no running trigger. */
  async #sweep(): Promise<void> {
    const records = this.#host.calls.records;
    const unused: number[] = [];
    for (const filter of [CURSORS, STREAM_CURSORS])
      await records.scan(filter, 0, ({ key, seq }) => {
        const all = this.#running.get(parseInt(key.split('.')[1] ?? '', 36) as FunctionUid) ?? [];
        if (!all.some(({ cursorKey }) => cursorKey === key)) unused.push(seq);
      });
    // A deposed leader does not know the triggers of its successor.
    for (const seq of unused)
      if (!this.#host.term.isOver && this.#host.mayAct()) await records.store.remove(seq);
  }
}

function viewOf(running: RunningTrigger, upcoming: number): TriggerView {
  const { owner, trigger, suspendedBecause, lastCall } = running;
  const next =
    running instanceof RunningSchedule && suspendedBecause === undefined ? running.upcoming(upcoming) : [];
  return {
    function: owner.name,
    trigger: triggerText(trigger),
    next,
    problem: running.shownProblem,
    lastCall,
  };
}
