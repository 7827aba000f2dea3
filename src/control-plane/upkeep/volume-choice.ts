/**
 * Checks the part of `baton backups enable` that concerns volumes, for scheduled-backups.ts, and returns the
 * setting to store with the schedule (docs/internals/adr/0113-volume-backups.md).
 *
 *   BK1  Workers get the volumes' key, so it must have no access to the cluster's own backups. Those contain
 *        every variable, and a planted one could contain a token.
 *   BK2  The seed is committed before the schedule, which is stored only with a verified backup. So no volume
 *        is uploaded before a backup has the seed of its password.
 *   BK3  Backups that an earlier schedule has left at the place are deleted only if the request names `keep`.
 */
import { randomBytes } from 'node:crypto';
import { Readable } from 'node:stream';
import {
  parseCredentials,
  parseOmit,
  parseVolumesPlace,
} from '../../api/resources/backups/backup-schedule.ts';
import { invalidField } from '../../api/resources/invalid.ts';
import type { UpkeepChange } from '../../api/server/upkeep-backend.ts';
import { folderOf, isSamePlace, urlOf } from '../../core/backups/objects.ts';
import { repositoryPath } from '../../core/backups/repositories.ts';
import { volumeStoreOf, type BackupSchedule, type BucketPlace } from '../../core/model/cluster/upkeep.ts';
import { BatonError, isBatonError } from '../../lib/errors.ts';
import type { WorkerId } from '../../lib/ids.ts';
import type { Bucket } from '../../ports/bucket.ts';
import type * as api from '../../wire/gen/baton/api/v1/api.ts';
import { demandJobSupport, runJob } from '../jobs/jobs.ts';
import type { Leadership } from '../leader/leadership.ts';
import { untilReconstructed } from '../leader/reports.ts';
import type { UpkeepEdits } from './edits.ts';
import {
  accessOf,
  encryptKey,
  readCatalog,
  withVolumesKey,
  type BucketAccess,
  type StoreParts,
} from './volume-store.ts';

const SEED_BYTES = 32;
const PROBE_OBJECT = 'baton-probe';

/** The cluster's own backups, as `enable` has found them. */
export interface OwnBackups extends BucketAccess {
  /** How many of them the new schedule keeps, and of each volume's. */
  readonly keep: number;
  /** The key of one of them, if there is any. */
  readonly example: string | undefined;
  readonly remove: (key: string) => Promise<void>;
}

/**
 * Returns the schedule's field `volumes`. Omitted fields of the request keep their values.
 * @throws BatonError before it changes anything, if a setting, a key or a worker does not fit
 */
export async function chooseVolumes(
  parts: StoreParts,
  request: api.EnableBackupsRequest,
  own: OwnBackups,
  change: UpkeepChange,
): Promise<BackupSchedule['volumes']> {
  const { term, edits } = parts;
  const { schedule } = edits.table;
  const stored = volumeStoreOf(schedule);
  const isMoved = schedule?.isPaused === true && urlOf(schedule) !== urlOf(own.place);
  // A copy of a cluster, as for staging, would add its data to the original's repositories as the newest.
  if (stored !== undefined && isMoved && request.volumes === undefined)
    throw invalidField(
      'volumes',
      `missing, and the restored schedule writes the volumes to ${urlOf(stored)}`,
      'name another place or none if the original cluster still runs, and otherwise the same one',
    );
  const location = request.volumes ?? (stored && urlOf(stored));
  if (location === undefined || location === 'none') {
    if (request.omit !== undefined)
      throw invalidField(
        'omit',
        'has no effect without a bucket for volumes',
        'pass --volumes s3://BUCKET/PREFIX',
      );
    return location ?? schedule?.volumes;
  }
  const place = parseVolumesPlace(location, own.place);
  const omit = parseOmit(request.omit?.names ?? stored?.omit ?? []);
  const keepsKey = request.volumesKey === undefined && stored && schedule?.endpoint === place.endpoint;
  const given = { accessKeyId: '', secretAccessKey: '', ...request.volumesKey, sessionToken: '' };
  const credentials = keepsKey
    ? accessOf(edits, schedule).credentials
    : parseCredentials(given, 'volumesKey.');
  const access = { place, credentials };
  await untilReconstructed(term);
  const rows = term.leader.volumes().rows.filter(({ name }) => !omit.includes(name));
  const workers = new Set(rows.flatMap((row) => row.workers as readonly WorkerId[]));
  demandJobSupport(term, '--volumes', workers);
  await demandOwnKey(term, access, own);
  if (request.keep === undefined && !isSamePlace(place, stored && schedule && { ...schedule, ...stored }))
    await demandNoneExpired(parts, access, own.keep);
  await Promise.all([...workers].map((worker) => demandReach(parts, worker, place)));
  await change.ensureKey();
  const seed = await seedFor(edits, stored?.seed);
  return { bucket: place.bucket, prefix: place.prefix, credentials: encryptKey(edits, access), seed, omit };
}

/** Checks that the key works for the volumes, and for nothing of the cluster's backups (BK1). */
async function demandOwnKey(term: Leadership, access: BucketAccess, own: OwnBackups): Promise<void> {
  const refusal = (fault: string): BatonError =>
    invalidField(
      'volumesKey.accessKeyId',
      `${fault} the cluster's backups at ${urlOf(own.place)}, and workers get this key`,
      `create a second key that has access only to ${urlOf(access.place)}`,
    );
  if (access.credentials.accessKeyId === own.credentials.accessKeyId) throw refusal('is also the key for');
  const write = (bucket: Bucket, key: string): Promise<unknown> =>
    bucket.write(key, Readable.from([Buffer.from('baton tests its key\n')]));
  // This comes first, because a store also denies everything to a key that it does not know.
  await withVolumesKey(term, access, (bucket) => bucket.list(folderOf(access.place)));
  await withVolumesKey(term, { ...access, place: own.place }, async (bucket) => {
    const { example } = own;
    const probe = folderOf(own.place) + PROBE_OBJECT;
    if (await isAllowed(bucket.list(folderOf(own.place)))) throw refusal('can list');
    if (example !== undefined && (await isAllowed(bucket.read(example)[Symbol.asyncIterator]().next())))
      throw refusal('can read');
    if (!(await isAllowed(write(bucket, probe)))) return;
    await own.remove(probe);
    throw refusal('can write to');
  });
  await withVolumesKey(term, access, async (bucket) => {
    await write(bucket, folderOf(access.place) + PROBE_OBJECT);
    await bucket.remove(folderOf(access.place) + PROBE_OBJECT);
  });
}

/**
 * BK3. It counts omitted volumes too, because they may be included later. The names of objects do not show
 * which cluster has made a backup, so the number is an upper bound.
 */
async function demandNoneExpired(parts: StoreParts, access: BucketAccess, keep: number): Promise<void> {
  const { backups } = await readCatalog(parts, undefined, access);
  const groups = Map.groupBy(
    backups,
    (one) => `${repositoryPath(access.place, one.repository)} ${one.isComplete}`,
  );
  const [largest = []] = [...groups.values()].sort((a, b) => b.length - a.length);
  if (largest.length > keep)
    throw invalidField(
      'keep',
      `missing, and keeping ${keep} would delete up to ${largest.length + 1 - keep} backups of volume ${largest[0]?.repository.name}`,
      'pass the number of backups to keep',
    );
}

/** A store that does not respond proves nothing, so only a denial counts. */
async function isAllowed(request: Promise<unknown>): Promise<boolean> {
  try {
    await request;
    return true;
  } catch (error) {
    if (isBatonError(error) && error.fields['isDenied'] === true) return false;
    throw error;
  }
}

/** A worker that is down is not asked. Its first backup then reports any fault. */
async function demandReach(
  { term, edits }: StoreParts,
  worker: WorkerId,
  { endpoint }: BucketPlace,
): Promise<void> {
  if (term.leader.workerLink(worker).state !== 'up') return;
  const outcome = await runJob(term, worker, { kind: 'probe', id: `probe-${edits.newId()}`, endpoint });
  if (outcome.kind !== 'failed') return;
  throw new BatonError('io', `worker ${worker} cannot back up its volumes: ${outcome.reason}`, {
    hint: outcome.hint || 'let it reach the store, or leave out its volumes with --omit',
  });
}

/** Returns the id of a seed that opens. It prefers an old one, whose repositories have the data already. */
async function seedFor(edits: UpkeepEdits, present: string | undefined): Promise<string> {
  const usable = [...edits.table.seeds.values()].filter(({ id, secret }) =>
    edits.keys.canDecrypt(`seed ${id}`, secret),
  );
  const found = usable.find(({ id }) => id === present) ?? usable.at(-1);
  if (found !== undefined) return found.id;
  const id = edits.newId();
  const secret = edits.keys.encrypt(`seed ${id}`, randomBytes(SEED_BYTES).toString('hex'));
  await edits.commit({ seed: { id, secret } });
  return id;
}
