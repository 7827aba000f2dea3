/**
 * Refuses a command that would move callers from a revision with a writable volume to one without it. A
 * volume is a directory that outlasts sandboxes. The callers would see none of its data, and their writes
 * would be acknowledged and lost (docs/internals/adr/0077-volumes.md).
 *
 * Only a user's commands are checked. The leader's own changes of traffic, as at the end of a canary or after
 * a failed start, and a restore do not pass here.
 */
import { commitText } from '../../api/resources/audit.ts';
import type { PutRequest, RouteRequest } from '../../api/server/backend.ts';
import { deploy, reroute } from '../../core/metadata/changes.ts';
import {
  isSettled,
  mainRevision,
  percentOf,
  type FunctionRecord,
  type Revision,
} from '../../core/model/function.ts';
import {
  flagOf,
  mountsOf,
  volumeNames,
  writableMounts,
  type VolumeMount,
} from '../../core/model/functions/volume.ts';
import { BatonError } from '../../lib/errors.ts';
import { NOTHING_CHANGED } from './after-release.ts';

/** A revision that would gain callers, and the volumes that they would lose. */
interface Departure {
  readonly revision: Revision;
  readonly mounts: readonly VolumeMount[];
}

/**
 * Returns the function with the routes that last served. Until a change has taken over, the callers are still
 * with those.
 */
const asServed = (record: FunctionRecord): FunctionRecord =>
  isSettled(record) ? record : { ...record, routes: record.settled?.routes ?? record.routes };

/**
 * Returns the writable mounts of the revision with most traffic. While a change has not taken over, it adds
 * those of the revision that still serves.
 */
function mountsInUse(record: FunctionRecord): VolumeMount[] {
  const all = [record, asServed(record)].flatMap((one) => writableMounts(mainRevision(one).spec.sandbox));
  return all.filter((mount) => mount === all.find(({ name }) => name === mount.name));
}

/**
 * Finds a revision that gains traffic, and lacks a volume in use.
 * @param unmounted the volumes that the command leaves on purpose
 */
function departureOf(
  before: FunctionRecord,
  after: FunctionRecord,
  unmounted: readonly string[],
): Departure | undefined {
  const used = mountsInUse(before).filter(({ name }) => !unmounted.includes(name));
  const served = asServed(before);
  return after.revisions
    .filter(({ id }) => percentOf(after, id) > Math.max(percentOf(before, id), percentOf(served, id)))
    .map((revision) => ({ revision, mounts: used.filter((mount) => !hasData(revision, mount)) }))
    .find(({ mounts }) => mounts.length > 0);
}

/**
 * Whether the revision mounts this volume's data. One that is bound to another id has other data under the
 * volume's name.
 */
function hasData({ spec }: Revision, { name, id }: VolumeMount): boolean {
  const own = mountsOf(spec.sandbox).find((mount) => mount.name === name && !mount.isTemporary);
  return own !== undefined && (own.id === undefined || id === undefined || own.id === id);
}

function refusal(name: string, { revision, mounts }: Departure, hint: string): BatonError {
  const volumes = mounts.map((mount) => mount.name).join(', ');
  return new BatonError(
    'conflict',
    `${name}: revision ${revision.number} lacks the data of volume ${volumes}, so its callers would see none of it, and their writes would be lost`,
    { fields: { volumes }, hint: `${NOTHING_CHANGED}; ${hint}` },
  );
}

const mountFlags = ({ mounts }: Departure): string =>
  mounts.map((mount) => flagOf({ ...mount, id: undefined })).join(' ');

const unmountFlags = (names: readonly string[]): string => names.map((name) => `--volume ${name}-`).join(' ');

/** Returns the refusal of a rollback or a change of traffic, if it would leave a volume. */
export function volumeRefusalOf(
  record: FunctionRecord | undefined,
  request: RouteRequest,
): BatonError | undefined {
  const after = record && reroute(record, { kind: 'route-function', ...request }, record.specIndex + 1);
  if (record === undefined || typeof after !== 'object') return undefined;
  const { name, isRollback, unmount = [] } = request;
  const departure = departureOf(record, after, unmount);
  if (departure === undefined) return undefined;
  const { number, author } = departure.revision;
  const commit = commitText(author ?? {});
  const code = `the code of revision ${number}${commit && ` (commit ${commit})`}`;
  const flags = unmountFlags([...unmount, ...departure.mounts.map((mount) => mount.name)]);
  const anyway = isRollback ? `run baton rollback ${name} --to ${number} ${flags}` : `add ${flags}`;
  const hint = `to keep the data, deploy ${code} again with ${mountFlags(departure)}; to leave it on purpose, ${anyway}`;
  return refusal(name, departure, hint);
}

/**
 * Checks a deployment. One with partial traffic gives the rest to other revisions. One without the key
 * `volumes` inherits it from the revision with most traffic, which may have changed meanwhile, or may never
 * have started.
 * @param request the deployment, with its inherited volumes
 * @param listed the key `volumes` as the client sent it
 * @throws BatonError `conflict`
 */
export function demandKeptVolumes(
  record: FunctionRecord | undefined,
  request: PutRequest,
  listed: readonly string[] | undefined,
): void {
  const present = record === undefined ? [] : mountsInUse(record).map(({ name }) => name);
  if (record === undefined || present.length === 0) return;
  const deployment = { epoch: 0, createdMs: 0, keep: Number.POSITIVE_INFINITY };
  const command = { kind: 'put-function', ...request, deployment } as const;
  const { record: after, revision: own } = deploy(record, command, record.specIndex + 1);
  const unmounted = present.filter((name) => listed !== undefined && !volumeNames(listed).includes(name));
  const departure = departureOf(record, after, unmounted);
  if (departure === undefined) return;
  const flags = unmountFlags(departure.mounts.map((mount) => mount.name));
  if (departure.revision.number !== own) {
    const hint = `to keep the data, deploy with all traffic; to leave it on purpose, add ${flags}`;
    throw refusal(request.name, departure, hint);
  }
  // A list that names the volume has chosen its data, as with the option `:id=`.
  if (listed !== undefined) return;
  const hint = `to keep the data, add ${mountFlags(departure)}; to leave it on purpose, add ${flags}`;
  throw refusal(request.name, departure, hint);
}
