/**
 * The leader's service that makes backups to a bucket, on their schedule and on request, and the API's
 * backend for them (docs/operate/backup.md#scheduled-backups). It runs one job at a time, and backup-run.ts
 * makes each backup. The progress is replicated, so the next leader removes an upload that was interrupted.
 * A request then also waits for the backups of volumes, which volume-backups.ts makes beside that one job.
 */
import { clipped } from '../../api/resources/audit.ts';
import {
  parseCredentials,
  parseSchedule,
  storedBackupView,
  withStored,
} from '../../api/resources/backups/backup-schedule.ts';
import { invalidField } from '../../api/resources/invalid.ts';
import { timetableOf } from '../../api/resources/function-keys/timetable.ts';
import type { ScheduleBackend, UpkeepChange } from '../../api/server/upkeep-backend.ts';
import {
  backupsAmong,
  folderOf,
  expiredOf,
  isSamePlace,
  urlOf,
  type BackupObject,
} from '../../core/backups/objects.ts';
import { afterFailure, dueMs, isOverdue } from '../../core/backups/timing.ts';
import type { BackupSchedule, BucketPlace } from '../../core/model/cluster/upkeep.ts';
import { BatonError, explain } from '../../lib/errors.ts';
import { ageText, counted } from '../../lib/wording.ts';
import type { Bucket, BucketCredentials } from '../../ports/bucket.ts';
import type { Timer } from '../../ports/system.ts';
import type * as api from '../../wire/gen/baton/api/v1/api.ts';
import { notLeader, type Leadership } from '../leader/leadership.ts';
import type { LeaderService } from '../leader/service.ts';
import { BackupRun, type MadeBackup, type RunParts } from './backup-run.ts';
import type { UpkeepEdits } from './edits.ts';
import { pauseProblems } from './pause.ts';
import type { VolumeBackups } from './volume-backups.ts';
import { chooseVolumes } from './volume-choice.ts';

/**
 * The interval of the check for a due backup. It is also the time that a new leader has for more urgent work.
 */
const TICK_MS = 2_000;
const CLEAN_UP_MS = 10_000;
const MAX_REASON_BYTES = 400;

export class ScheduledBackups implements LeaderService, ScheduleBackend {
  readonly #parts: RunParts;
  readonly #term: Leadership;
  readonly #edits: UpkeepEdits;
  readonly #volumes: VolumeBackups;
  #timer: Timer | undefined;
  #job: { readonly controller: AbortController; readonly ended: Promise<unknown> } | undefined;
  #run: BackupRun | undefined;
  /** The time of the last manual backup, for when it could not be recorded yet. */
  #manualMs: number | undefined;

  constructor(parts: RunParts, volumes: VolumeBackups) {
    this.#volumes = volumes;
    this.#parts = parts;
    this.#term = parts.term;
    this.#edits = parts.edits;
  }

  start(): void {
    this.#setTimer();
  }

  stop(): void {
    this.#timer?.cancel();
    this.#job?.controller.abort(notLeader());
  }

  applied(): void {
    this.#setTimer();
  }

  #setTimer(): void {
    if (this.#active !== undefined || this.#edits.table.progress.running !== undefined)
      this.#timer ??= this.#term.ports.clock.after(TICK_MS, () => this.#tick());
  }

  get #active(): BackupSchedule | undefined {
    const { schedule } = this.#edits.table;
    return schedule?.isPaused === false ? schedule : undefined;
  }

  #tick(): void {
    const { clock, logger } = this.#term.ports;
    this.#timer = undefined;
    this.#setTimer();
    if (this.#job !== undefined) return;
    const interrupted = this.#edits.table.progress.running;
    const schedule = (this.state().nextMs ?? Infinity) <= clock.wall() ? this.#active : undefined;
    this.#alone(async (signal) => {
      if (interrupted !== undefined) await this.#cleanUp(interrupted);
      if (schedule !== undefined) await this.#backUp(schedule, undefined, signal);
      else if (interrupted !== undefined) await this.#noteEnd(undefined);
    }).catch((error: unknown) => logger.warn({ error: explain(error) }, 'the scheduled backup failed'));
  }

  /** Runs the work as the only job, after the running one has ended. */
  async #alone<T>(work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    while (this.#job !== undefined) await this.#job.ended;
    if (this.#term.isOver) throw notLeader();
    const controller = new AbortController();
    const result = work(controller.signal).finally(() => {
      controller.abort();
      this.#job = undefined;
    });
    this.#job = { controller, ended: result.catch(() => undefined) };
    return result;
  }

  #cancel(): void {
    this.#job?.controller.abort(
      new BatonError('conflict', 'the backup was canceled by a change of the schedule'),
    );
  }

  async #backUp(
    schedule: BackupSchedule,
    change: UpkeepChange | undefined,
    signal: AbortSignal,
  ): Promise<MadeBackup | undefined> {
    if (change !== undefined && this.#term.raft.state.hasDecided(change.requestId)) return undefined;
    const isActive = schedule === this.#active;
    try {
      this.#run = new BackupRun(
        this.#parts,
        schedule,
        await this.#open(schedule, this.#credentialsOf(schedule), signal),
      );
      return await this.#run.make(change);
    } catch (error) {
      this.#run = undefined;
      const hasBegun = this.#edits.table.progress.running !== undefined;
      // The end is recorded before the removal, which may wait for a store that hangs.
      await this.#noteEnd(isActive && !signal.aborted ? error : undefined);
      if (hasBegun) await this.#cleanUp(schedule);
      throw error;
    } finally {
      this.#run = undefined;
    }
  }

  /**
   * Records that no upload runs.
   * @param error the failure of the stored schedule, or undefined if that has not failed
   */
  async #noteEnd(error: unknown): Promise<void> {
    if (this.#edits.table.progress.running === undefined && error === undefined) return;
    await this.#edits.settle();
    const { schedule, progress } = this.#edits.table;
    const failure =
      error === undefined || schedule === undefined
        ? progress.failure
        : afterFailure(
            timetableOf(schedule),
            progress.failure,
            clipped(explain(error), MAX_REASON_BYTES),
            this.#term.ports.clock.wall(),
          );
    await this.#edits.commit({ progress: { ...progress, running: undefined, failure } });
  }

  /**
   * Removes incomplete uploads. It does not wait long for a store that hangs, because the next backup tries
   * again.
   */
  async #cleanUp(schedule: BackupSchedule): Promise<void> {
    const { clock, logger } = this.#term.ports;
    const controller = new AbortController();
    const timer = clock.after(CLEAN_UP_MS, () => controller.abort());
    try {
      const bucket = await this.#open(schedule, this.#credentialsOf(schedule), controller.signal);
      await new BackupRun(this.#parts, schedule, bucket).cleanUp();
    } catch (error) {
      logger.warn({ error: explain(error) }, 'cannot remove an incomplete backup');
    } finally {
      timer.cancel();
      controller.abort();
    }
  }

  #credentialsOf({ credentials, endpoint }: BackupSchedule): BucketCredentials {
    return JSON.parse(this.#edits.keys.decrypt(`key for ${endpoint}`, credentials)) as BucketCredentials;
  }

  async #open(place: BucketPlace, credentials: BucketCredentials, signal: AbortSignal): Promise<Bucket> {
    const open = await this.#term.ports.buckets?.();
    if (open === undefined) throw new BatonError('unsupported', 'this replica cannot use buckets');
    return open(place, credentials, signal);
  }

  async #withBucket<T>(
    place: BucketPlace,
    credentials: BucketCredentials,
    work: (bucket: Bucket) => Promise<T>,
  ): Promise<T> {
    const controller = new AbortController();
    return work(await this.#open(place, credentials, controller.signal)).finally(() => controller.abort());
  }

  async #backupsAt(place: BucketPlace, credentials: BucketCredentials): Promise<BackupObject[]> {
    return backupsAmong(
      await this.#withBucket(place, credentials, (bucket) => bucket.list(folderOf(place))),
      place,
    );
  }

  state(): api.BackupState {
    const { schedule, progress, lastBackupMs } = this.#edits.table;
    const active = this.#active;
    return {
      lastMs: lastBackupMs ?? this.#manualMs,
      schedule: schedule?.cron ?? '',
      timeZone: schedule?.timeZone ?? '',
      paused: schedule?.isPaused ?? false,
      nextMs: active && dueMs(timetableOf(active), progress, this.#term.ports.clock.wall()),
      progress: this.#run?.progressText ?? '',
      volumes: typeof schedule?.volumes === 'object' ? 'on' : schedule?.volumes,
    };
  }

  problems(): api.Problem[] {
    const { schedule, progress } = this.#edits.table;
    if (schedule === undefined) return [];
    if (schedule.isPaused) return pauseProblems(this.#term, 'backups');
    const wallMs = this.#term.ports.clock.wall();
    const warning = (message: string, hint: string): api.Problem[] => [
      { kind: 'backup', severity: 'warning', message, hint },
    ];
    const retry = `the last one in the bucket is ${ageText(wallMs - progress.coveredMs)} old; repair the cause, and run baton backups run`;
    if (progress.failure !== undefined)
      return warning(`the backup failed: ${progress.failure.reason}`, retry);
    if (isOverdue(timetableOf(schedule), progress, wallMs))
      return warning('the scheduled backup is overdue', retry);
    if (progress.pruneFailure === undefined) return [];
    return warning(
      `old or incomplete backups cannot be deleted: ${progress.pruneFailure}`,
      'let the key delete objects, and list and abort uploads; then run baton backups run',
    );
  }

  async list(): ReturnType<ScheduleBackend['list']> {
    const { schedule, progress: before } = this.#edits.table;
    if (schedule === undefined) return { rows: [], state: this.state(), location: '', endpoint: '', keep: 0 };
    const all = await this.#backupsAt(schedule, this.#credentialsOf(schedule));
    const { owner, unverified } = this.#edits.table.progress;
    const rows = all
      .filter(({ key }) => !unverified.includes(key) && !before.unverified.includes(key))
      .map((one) => storedBackupView(one, schedule, owner));
    return {
      rows,
      state: this.state(),
      location: urlOf(schedule),
      endpoint: schedule.endpoint,
      keep: schedule.keep,
    };
  }

  async enable(request: api.EnableBackupsRequest, change: UpkeepChange): Promise<api.RunBackupReply> {
    const { schedule: stored, progress } = this.#edits.table;
    const settings = parseSchedule(withStored(request, stored));
    const keepsKey =
      stored?.endpoint === settings.endpoint &&
      request.accessKeyId + request.secretAccessKey + request.sessionToken === '';
    const credentials = keepsKey ? this.#credentialsOf(stored) : parseCredentials(request);
    // A wrong bucket or key ends here, before anything is stored or canceled.
    const present = await this.#backupsAt(settings, credentials);
    // `keep` is the number of backups to retain. Those of an earlier schedule remain after `disable` or a
    // change of place, so a number that was not chosen for them must not delete them silently.
    const expired = expiredOf(present, progress, settings.keep).length;
    if (request.keep === undefined && !isSamePlace(settings, stored) && expired > 0)
      throw invalidField(
        'keep',
        `missing, and keeping ${settings.keep} would delete ${expired + 1} backups`,
        'pass the number of backups to keep',
      );
    const remove = (key: string): Promise<void> =>
      this.#withBucket(settings, credentials, (bucket) => bucket.remove(key));
    const own = { place: settings, keep: settings.keep, credentials, example: present.at(-1)?.key, remove };
    const volumes = await chooseVolumes(this.#parts, request, own, change);
    await change.ensureKey();
    const encrypted = this.#edits.keys.encrypt(`key for ${settings.endpoint}`, JSON.stringify(credentials));
    this.#cancel();
    const reply = await this.#onRequest(change, () => ({
      ...settings,
      credentials: encrypted,
      isPaused: false,
      ...(volumes !== undefined && { volumes }),
    }));
    const foreign = present.filter(({ owner }) => owner !== this.#edits.table.progress.owner).length;
    const warnings =
      foreign === 0
        ? []
        : [
            `${urlOf(settings)} also has ${counted(foreign, 'backup')} of other clusters, which this one never deletes`,
          ];
    if (
      request.endpointIsDefault === true &&
      request.endpoint !== '' &&
      !request.endpoint.startsWith(settings.endpoint) &&
      settings.endpoint === stored?.endpoint
    )
      warnings.push(
        `the endpoint stays ${settings.endpoint}, despite AWS_ENDPOINT_URL; --endpoint changes it`,
      );
    return { ...reply, warnings: [...reply.warnings, ...warnings] };
  }

  run(change: UpkeepChange): Promise<api.RunBackupReply> {
    return this.#onRequest(change, () => {
      const schedule = this.#stored();
      if (!schedule.isPaused) return schedule;
      throw new BatonError('conflict', 'the schedule came from a backup, and is paused', {
        hint: 'unless this is a rehearsal, run baton backups resume',
      });
    });
  }

  resume(change: UpkeepChange): Promise<api.RunBackupReply> {
    return this.#onRequest(change, () => this.#active ?? { ...this.#stored(), isPaused: false });
  }

  #stored(): BackupSchedule {
    const { schedule } = this.#edits.table;
    if (schedule !== undefined) return schedule;
    throw new BatonError('not-found', 'backups are not scheduled', {
      hint: 'run baton backups enable, or baton backup FILE for a single one',
    });
  }

  /**
   * Makes the backups that an API call asks for, and builds the reply.
   * @param scheduleOf is called when the running job has ended, which may change the schedule
   */
  async #onRequest(change: UpkeepChange, scheduleOf: () => BackupSchedule): Promise<api.RunBackupReply> {
    const reply = await this.#alone(async (signal) => {
      const schedule = scheduleOf();
      const backup = await this.#backUp(schedule, change, signal);
      const { secrets, upkeep } = this.#term.raft.state.tables;
      const warnings = this.problems().map(({ message }) => message);
      if (backup?.isVersioned === true)
        warnings.push(
          `bucket ${schedule.bucket} has versions, so deleted backups still take room; it needs a lifecycle rule that expires noncurrent versions`,
        );
      return {
        backup: backup && storedBackupView(backup, schedule, upkeep.progress.owner),
        state: this.state(),
        secretsKeys: [...new Set(secrets.dataKeys.map(({ wrappedBy }) => wrappedBy))],
        warnings,
        keep: schedule.keep,
        deleted: backup?.deleted,
      };
    });
    const volumes = await this.#volumes.runAll(change);
    const ofVolumes = this.#volumes.problems().map(({ message }) => message);
    return { ...reply, warnings: [...reply.warnings, ...ofVolumes], volumes };
  }

  /** The seeds stay, so that a later schedule can open the volumes' backups. */
  async disable(change: UpkeepChange): Promise<void> {
    this.#cancel();
    await this.#alone(async () => {
      if (this.#edits.table.schedule !== undefined) await this.#edits.commit({ schedule: null }, change);
    });
    await this.#volumes.reconsider();
  }

  /** Records the time of a backup that a user has downloaded. */
  async noteManual(): Promise<void> {
    this.#manualMs = Math.floor(this.#term.ports.clock.wall());
    await this.#edits.commit({ lastBackupMs: this.#manualMs });
  }

  async restore(schedule: BackupSchedule, change: UpkeepChange): Promise<void> {
    if (this.#edits.table.schedule !== undefined) return;
    // This throws if the cluster cannot decrypt the credentials.
    this.#credentialsOf(schedule);
    await this.#edits.commit({ schedule }, change);
  }
}
