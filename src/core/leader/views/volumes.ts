/** The volumes of the cluster, the functions that use them, and why a function lacks one. */
import { limits } from '../../../lib/limits.ts';
import { isInUse } from '../../model/function.ts';
import {
  allows,
  mountOf,
  needsJail,
  volumeNames,
  type MissingVolume,
  type VolumeOffer,
} from '../../model/volume.ts';
import { allOffers, type WorkerOffer } from '../cluster/volumes.ts';
import type { NamedSpec, WorkerNode } from '../nodes.ts';
import type { LeaderState } from '../state.ts';

export interface VolumeLack extends MissingVolume {
  readonly message: string;
  readonly hint: string;
}

/** One directory of one host. */
export interface VolumeRow extends VolumeOffer {
  readonly host: string;
  readonly workers: readonly string[];
  readonly functions: readonly string[];
}

export interface VolumesView {
  readonly rows: readonly VolumeRow[];
  /** Empty during reconstruction. */
  readonly lacks: readonly VolumeLack[];
}

export const VOLUME_REPAIR =
  'baton volume list shows the directories; see docs/functions/volumes.md#problems';

const hostOf = (worker: WorkerNode): string => worker.volumeHost ?? worker.host;

function faultOf(s: LeaderState, { name, worker, fault }: WorkerOffer): string {
  if (worker.state !== 'alive') return 'its worker is not reporting';
  return (
    fault ||
    (s.cluster.conflictingVolumes.has(name) ? 'another directory has this name, with a different id' : '')
  );
}

/** Undefined: a worker that reports can mount all of its volumes. */
export function volumeLack(s: LeaderState, { name, spec }: NamedSpec): VolumeLack | undefined {
  let suited: readonly WorkerNode[] | undefined;
  for (const mount of spec.sandbox.volumes?.map(mountOf) ?? []) {
    if (mount.isTemporary) continue;
    const volume = mount.name;
    const lack = (text: string, hint: string): VolumeLack => ({
      function: name,
      volume,
      message: `volume ${volume} ${text}`,
      hint,
    });
    const offers = allOffers(s).filter((offer) => offer.name === volume && allows(offer, name));
    const [first] = offers;
    if (first === undefined)
      return lack(
        `is not offered to ${name} by any running worker`,
        `if its host is down, start it; otherwise run on that host: baton volume add ${volume} --for ${name} (append its directory if it has data)`,
      );
    const sound = offers.filter((offer) => faultOf(s, offer) === '').map(({ worker }) => worker);
    if (sound.length === 0)
      return lack(`on ${hostOf(first.worker)} is unavailable: ${faultOf(s, first)}`, VOLUME_REPAIR);
    const able = sound.filter(({ isolates }) => isolates || !needsJail(mount));
    if (able.length === 0)
      return lack(
        `needs a jail for ${mount.isReadOnly ? ':ro' : `the absolute path ${mount.path}`}, and its worker has none`,
        'use a relative path without :ro; baton doctor shows what jails need',
      );
    if (able.every(({ view }) => view.cordoned))
      return lack('is only on cordoned workers', `run baton uncordon ${able[0]?.id}, or move the volume`);
    suited = suited?.filter((worker) => able.includes(worker)) ?? able;
    if (suited.length === 0)
      return lack(
        `is not on the same worker as the other volumes of ${name}`,
        'offer all of them on one host',
      );
  }
  return undefined;
}

/** Of the revisions that wait for a start. */
export function missingVolumes(s: LeaderState): MissingVolume[] {
  const missing: MissingVolume[] = [];
  for (const id of s.scaling.unschedulable) {
    const node = s.revisions.peek(id);
    const lack = node && volumeLack(s, node);
    if (lack !== undefined) missing.push({ function: lack.function, volume: lack.volume });
    if (missing.length === limits.volumes) break;
  }
  return missing;
}

export function volumesView(s: LeaderState): VolumesView {
  const users: NamedSpec[] = [];
  for (const record of s.revisions.functionsWithVolumes())
    for (const revision of record.revisions)
      if (revision.spec.sandbox.volumes !== undefined && isInUse(record, revision))
        users.push({ name: record.name, spec: revision.spec });
  const rows = new Map<string, VolumeRow>();
  for (const found of allOffers(s)) {
    const { worker, ...offer } = found;
    const key = [offer.name, worker.host, offer.path, offer.id].join();
    const sibling = rows.get(key);
    const own = users.filter(
      ({ name, spec }) => allows(offer, name) && volumeNames(spec.sandbox.volumes).includes(offer.name),
    );
    rows.set(key, {
      ...(sibling?.fault === '' ? sibling : { ...offer, fault: faultOf(s, found) }),
      host: hostOf(worker),
      workers: [...(sibling?.workers ?? []), worker.id].sort(),
      functions: [...new Set(own.map(({ name }) => name))],
    });
  }
  const lacks = s.closed ? users.flatMap((user) => volumeLack(s, user) ?? []) : [];
  return {
    rows: [...rows].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, row]) => row),
    lacks: [...new Map(lacks.map((lack) => [lack.function, lack])).values()],
  };
}
