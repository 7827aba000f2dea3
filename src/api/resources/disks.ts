/** Adds up what the processes of one host keep on a disk, for `baton status`. */
import type { DiskUse } from '../../core/model/condition.ts';
import type * as api from '../../wire/gen/baton/api/v1/api.ts';
import type { Processes } from './certificate-views.ts';

const MAX_DISKS = 20;
const MAX_PROCESSES = 20;

/** A file system is identified by its host and its size. @returns the fullest first */
export function disksOf(replicas: readonly api.Replica[], others: Processes | undefined): api.Disk[] {
  const workers = (others?.workers ?? []).filter(({ state }) => state === 'alive');
  const disks = new Map<string, { host: string; processes: string[]; use: DiskUse }>();
  for (const { id, condition } of [...replicas, ...workers.map(({ id, info }) => ({ ...info, id }))]) {
    if (condition?.disk === undefined) continue;
    const { host, disk } = condition;
    const key = `${host} ${disk.totalBytes}`;
    const known = disks.get(key);
    if (known === undefined) disks.set(key, { host, processes: [id], use: disk });
    else {
      known.processes.push(id);
      known.use = sum(known.use, disk);
    }
  }
  const freeShare = ({ use }: { readonly use: DiskUse }): number => use.freeBytes / use.totalBytes;
  return [...disks.values()]
    .sort((a, b) => freeShare(a) - freeShare(b))
    .slice(0, MAX_DISKS)
    .map((disk) => ({ ...disk, processes: disk.processes.slice(0, MAX_PROCESSES) }));
}

function sum(a: DiskUse, b: DiskUse): DiskUse {
  return {
    totalBytes: a.totalBytes,
    freeBytes: Math.min(a.freeBytes, b.freeBytes),
    artifactBytes: a.artifactBytes + b.artifactBytes,
    metadataBytes: a.metadataBytes + b.metadataBytes,
    cacheBytes: a.cacheBytes + b.cacheBytes,
    logBytes: a.logBytes + b.logBytes,
  };
}
