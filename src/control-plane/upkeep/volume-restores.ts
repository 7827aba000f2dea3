/**
 * The API's backend for listing and restoring the backups of volumes. It also works while the schedule is
 * paused, and writes nothing to the store. A restore has no state here: its worker has the job, and
 * `baton volume restore` prepares the directory, follows the job through any leader, and offers the result.
 */
import {
  jobProgressText,
  volumeBackupView,
  volumeBackupsViews,
} from '../../api/resources/backups/volume-backup-views.ts';
import { invalidField } from '../../api/resources/invalid.ts';
import type { VolumeRestoreBackend } from '../../api/server/upkeep-backend.ts';
import { urlOf } from '../../core/backups/objects.ts';
import { chooseVolumeBackup, type VolumeBackup } from '../../core/backups/repositories.ts';
import type { JobStatus } from '../../core/model/cluster/job.ts';
import { volumeKey, volumeStoreOf } from '../../core/model/cluster/upkeep.ts';
import { BatonError, explain } from '../../lib/errors.ts';
import type { WorkerId } from '../../lib/ids.ts';
import { counted } from '../../lib/wording.ts';
import type * as api from '../../wire/gen/baton/api/v1/api.ts';
import { cancelJob, jobsOn, startJob } from '../jobs/jobs.ts';
import { untilReconstructed } from '../leader/reports.ts';
import { bindings, offeredVolumes } from './volume-facts.ts';
import { readCatalog, repositoryOf, type StoreParts } from './volume-store.ts';

type Listing = Pick<api.ListBackupsReply, 'volumes' | 'volumesLocation' | 'omit' | 'volumesWarning'>;

const CLOSED_HINT =
  'run baton restore with a backup of the cluster that wrote them, and with its secrets.key';

export class VolumeRestores implements VolumeRestoreBackend {
  readonly #parts: StoreParts;

  constructor(parts: StoreParts) {
    this.#parts = parts;
  }

  /** A fault of this store is only a warning, so that the cluster's own backups are still listed. */
  async list(): Promise<Listing> {
    const store = volumeStoreOf(this.#parts.edits.table.schedule);
    if (store === undefined) return { volumes: [], omit: [] };
    const settings = { volumesLocation: urlOf(store), omit: store.omit };
    try {
      const { backups, closed } = await readCatalog(this.#parts);
      const volumesWarning =
        closed.length === 0
          ? undefined
          : `this cluster cannot open the backups of ${counted(closed.length, 'further volume')} there; ${CLOSED_HINT}`;
      return { ...settings, volumes: volumeBackupsViews(backups), volumesWarning };
    } catch (error) {
      return {
        ...settings,
        volumes: [],
        volumesWarning: `cannot list the backups of volumes: ${explain(error)}`,
      };
    }
  }

  async find(request: api.FindVolumeBackupRequest): Promise<api.FindVolumeBackupReply> {
    const { term, edits } = this.#parts;
    const { chosen, all } = await this.#choose(request);
    const key = volumeKey(chosen.repository);
    const users = bindings(term).filter((one) => volumeKey(one) === key);
    const worker = edits.table.volumes.get(key)?.worker;
    return {
      id: chosen.repository.id,
      backup: volumeBackupView(chosen),
      functions: [...new Set(users.map((one) => one.function))],
      lastWorker: worker,
      later: all.filter((one) => volumeKey(one.repository) === key && one.createdMs > chosen.createdMs)
        .length,
    };
  }

  async #choose({
    name,
    from,
  }: api.FindVolumeBackupRequest): Promise<{ chosen: VolumeBackup; all: readonly VolumeBackup[] }> {
    const { term } = this.#parts;
    if (!/^(?:[\da-f]{4,64})?$/.test(from))
      throw invalidField('from', 'not the id of a backup', 'baton backups list shows the ids');
    const { backups, closed } = await readCatalog(this.#parts, name);
    if (backups.length === 0 && closed.length > 0)
      throw new BatonError('not-found', `this cluster cannot open the backups of volume ${name}`, {
        hint: CLOSED_HINT,
      });
    await untilReconstructed(term);
    const boundIds = bindings(term).flatMap((one) => (one.name === name && one.isInUse ? one.id : []));
    const offeredIds = offeredVolumes(term).flatMap((one) => (one.name === name ? one.id : []));
    return { chosen: chooseVolumeBackup(backups, { name, from, boundIds, offeredIds }), all: backups };
  }

  async start(request: api.RestoreVolumeRequest): Promise<api.RestoreVolumeReply> {
    const { term, edits } = this.#parts;
    const { job: id, targetName, targetId, from, marks } = request;
    const { chosen } = await this.#choose(request);
    if (chosen.repository.id !== request.id)
      throw new BatonError('conflict', `volume ${request.name} has changed meanwhile`, { hint: 'try again' });
    if (bindings(term).some((one) => one.isInUse && one.name === targetName && one.id === targetId))
      throw new BatonError(
        'conflict',
        `a function mounts volume ${targetName}, and would see it half restored`,
        {
          hint: 'offer an empty directory whose marker has a new id',
        },
      );
    const status = await startJob(term, request.worker as WorkerId, {
      kind: 'restore',
      id,
      volume: targetName === '' ? undefined : { name: targetName, id: targetId },
      repository: repositoryOf(edits, chosen.repository),
      owner: edits.table.progress.owner,
      // Without an id, the job reads from the backups themselves which ones are complete.
      from: from === '' ? undefined : chosen.id,
      markAs: marks ? chosen.repository.id : undefined,
    });
    return replyOf(status);
  }

  async follow({ worker, job }: api.RestoreVolumeRequest): Promise<api.RestoreVolumeReply> {
    const [status] = await jobsOn(this.#parts.term, worker as WorkerId, job);
    return replyOf(status);
  }

  async cancel(request: api.RestoreVolumeRequest): Promise<api.RestoreVolumeReply> {
    await cancelJob(this.#parts.term, request.worker as WorkerId, request.job);
    return this.follow(request);
  }
}

function replyOf(status: JobStatus | undefined): api.RestoreVolumeReply {
  const empty = { message: '', hint: '', backup: undefined, databases: [] };
  if (status === undefined)
    return { ...empty, state: 'interrupted', message: 'its worker was lost, or has restarted' };
  const { outcome, progress } = status;
  if (outcome === undefined) return { ...empty, state: 'running', message: jobProgressText(progress) };
  if (outcome.kind !== 'done')
    return {
      ...empty,
      state: outcome.kind,
      message: outcome.reason,
      hint: 'hint' in outcome ? outcome.hint : '',
    };
  const { result } = outcome;
  if (result.kind !== 'restore') throw invalidField('job', 'is no restore', 'choose another id');
  return { ...empty, state: 'done', backup: volumeBackupView(result.backup), databases: result.databases };
}
