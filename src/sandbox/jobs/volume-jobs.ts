/**
 * Carries out a worker's backups and restores, each as a series of steps (steps.ts). This process only starts
 * them and reads their messages. It opens no file of a volume, and none that a step has written.
 */
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, realpath } from 'node:fs/promises';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import type {
  BackupJob,
  Job,
  JobResult,
  JobVolume,
  RestoreJob,
  StoreRoute,
} from '../../core/model/cluster/job.ts';
import type { VolumeOffer } from '../../core/model/functions/volume.ts';
import { BatonError } from '../../lib/errors.ts';
import { endOf } from '../../lib/text.ts';
import { Obstacle, until } from '../../lib/waiting.ts';
import { systemClock } from '../../os/clock.ts';
import type { JobControl, JobRunner } from '../../ports/job-runner.ts';
import { removeTree } from '../artifacts/remove-tree.ts';
import { demandEmpty } from '../volumes/scripts.ts';
import type { StepNeeds, StepPlaces } from './step-places.ts';
import type { StepMessage, StepName, StepPlan, Steps } from './steps.ts';

/** A directory that was offered just now takes a moment to reach the worker. */
const OFFER = { everyMs: 100, timeoutMs: 15_000 } as const;
/** From the request to stop a step until it is killed. */
const STOP_MS = 4_000;
const CLEAR_MS = 600_000;
const STDERR_CHARS = 300;

export interface VolumeJobsOptions {
  /** The worker's own. */
  readonly directory: string;
  readonly places: StepPlaces;
  readonly offers: () => readonly VolumeOffer[];
  /** Returns the path of restic, which it may have to fetch. */
  readonly restic: (signal: AbortSignal) => Promise<string>;
}

export class VolumeJobs implements JobRunner {
  readonly #options: VolumeJobsOptions;
  readonly #staging: string;
  /** The removal of the files that a crash has left. */
  readonly #swept: Promise<void>;

  constructor(options: VolumeJobsOptions) {
    this.#options = options;
    this.#staging = join(options.directory, 'staging');
    this.#swept = existsSync(this.#staging)
      ? removeTree(this.#staging).catch(() => undefined)
      : Promise.resolve();
  }

  async run(job: Job, route: StoreRoute, control: JobControl): Promise<JobResult> {
    if (job.kind === 'probe') {
      await this.#step('probe', { endpoint: job.endpoint, route }, { hasNetwork: true }, control);
      return { kind: 'probe' };
    }
    const volume = job.volume && (await this.#offerOf(job.volume, control.signal));
    control.onProgress({ phase: 'fetching', doneBytes: 0, totalBytes: 0 });
    const restic = await this.#options.restic(control.signal);
    await this.#swept;
    await mkdir(this.#staging, { recursive: true, mode: 0o700 });
    const directory = await realpath(await mkdtemp(join(this.#staging, 'job-')));
    try {
      const [stage, path] = [join(directory, 'stage'), join(directory, 'volume')];
      await Promise.all([mkdir(stage), mkdir(path)]);
      const needs = { volume: volume ?? { name: 'temporary', path, id: '' }, stage };
      return job.kind === 'backup'
        ? await this.#backUp(job, route, needs, restic, control)
        : await this.#restore(job, route, { ...needs, writesVolume: true }, restic, control);
    } finally {
      await removeTree(directory);
    }
  }

  #offerOf({ name, id }: JobVolume, signal: AbortSignal): Promise<VolumeOffer> {
    const attempt = (): VolumeOffer | Obstacle => {
      const offer = this.#options.offers().find((one) => one.name === name);
      if (offer?.id === id && offer.fault === '') return offer;
      const fault = offer === undefined ? 'the worker does not offer it' : offer.fault || 'it has another id';
      const hint = 'baton volume list shows its state';
      return new Obstacle(
        '',
        () => new BatonError('unavailable', `volume ${name} is unavailable: ${fault}`, { hint }),
      );
    };
    return until(systemClock, attempt, { ...OFFER, signal });
  }

  async #backUp(
    { repository, owner, keep }: BackupJob,
    route: StoreRoute,
    needs: StepNeeds,
    restic: string,
    control: JobControl,
  ): Promise<JobResult> {
    const { lock } = await this.#step('copy', null, { ...needs, readsLocks: true }, control);
    const online = { ...needs, restic, hasNetwork: true, isBackground: true };
    const uploaded = await this.#step('upload', { repository, route, owner, keep }, online, control);
    return { ...uploaded, kind: 'backup', lock };
  }

  async #restore(
    { repository, owner, from, markAs, volume }: RestoreJob,
    route: StoreRoute,
    needs: StepNeeds,
    restic: string,
    control: JobControl,
  ): Promise<JobResult> {
    if (needs.volume !== undefined && volume !== undefined) await demandEmpty(needs.volume.path, volume.id);
    try {
      const online = { ...needs, restic, hasNetwork: true };
      const downloaded = await this.#whileOffered(volume, control.signal, (signal) =>
        this.#step('download', { repository, route, owner, from }, online, { ...control, signal }),
      );
      const databases = await this.#step('place', { markAs }, needs, control);
      return { ...downloaded, kind: 'restore', databases };
    } catch (error) {
      const clearing = { signal: AbortSignal.timeout(CLEAR_MS), onProgress: control.onProgress };
      if (volume !== undefined) await this.#step('clear', null, needs, clearing).catch(() => undefined);
      throw error;
    }
  }

  /** The command that has offered a directory for a restore deletes it when it gives up. */
  async #whileOffered<T>(
    volume: JobVolume | undefined,
    signal: AbortSignal,
    work: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    if (volume === undefined) return work(signal);
    const gone = new AbortController();
    using _ = setInterval(() => {
      if (!this.#options.offers().some(({ name, id }) => name === volume.name && id === volume.id))
        gone.abort(new BatonError('unavailable', 'the directory of the restore is no longer offered'));
    }, OFFER.everyMs);
    try {
      return await work(AbortSignal.any([signal, gone.signal]));
    } catch (error) {
      throw gone.signal.reason ?? error;
    }
  }

  async #step<Name extends StepName>(
    name: Name,
    input: Steps[Name]['input'],
    needs: StepNeeds,
    { signal, onProgress }: JobControl,
  ): Promise<Steps[Name]['output']> {
    signal.throwIfAborted();
    const step = await this.#options.places.start(needs);
    const { stdin, stdout, stderr } = step.process;
    let kill: NodeJS.Timeout | undefined;
    const stop = (): void => {
      stdin?.end();
      kill = setTimeout(() => void step.close(), STOP_MS);
    };
    signal.addEventListener('abort', stop);
    try {
      let last: StepMessage | undefined;
      let complaint = '';
      stderr
        ?.setEncoding('utf8')
        .on('data', (text: string) => (complaint = endOf(complaint + text, STDERR_CHARS)));
      const lines = createInterface({ input: stdout as Readable }).on('line', (line) => {
        const message = messageIn(line);
        if (message !== undefined && 'progress' in message) onProgress(message.progress);
        else last = message ?? last;
      });
      const plan: StepPlan<Name> = { name, input, site: step.site };
      stdin?.on('error', () => undefined).write(`${JSON.stringify(plan)}\n`);
      if (signal.aborted) stop();
      const [[code, killedBy]] = await Promise.all([once(step.process, 'exit'), once(lines, 'close')]);
      if (last !== undefined && 'output' in last) return last.output as Steps[Name]['output'];
      if (last !== undefined && 'error' in last) {
        const { code: errorCode, message, hint } = last.error;
        throw new BatonError(errorCode, message, hint === undefined ? {} : { hint });
      }
      const ending = [killedBy ?? `exit ${code}`, complaint.trim().replaceAll(/\s+/g, ' ')].filter(Boolean);
      throw new BatonError('io', `the step ${name} ended unexpectedly: ${ending.join(': ')}`);
    } finally {
      signal.removeEventListener('abort', stop);
      clearTimeout(kill);
      stdin?.destroy();
      await step.close();
    }
  }
}

/** A killed step may leave half a line. */
function messageIn(line: string): StepMessage | undefined {
  try {
    return line.startsWith('{') ? (JSON.parse(line) as StepMessage) : undefined;
  } catch {
    return undefined;
  }
}
