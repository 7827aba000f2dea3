/**
 * Lists the cluster's disks for `baton status`. Replicas and workers each report their own use of a file
 * system, and this file adds up the reports of the processes that share one.
 */
import type { DiskUse } from '../../../core/model/messages/condition.ts';
import { hostAndPort } from '../../../lib/host-port.ts';
import type * as api from '../../../wire/gen/baton/api/v1/api.ts';
import type { Processes } from '../views/certificate-views.ts';

const MAX_DISKS = 20;
const MAX_PROCESSES = 20;

/**
 * Returns up to `MAX_DISKS` disks, with the fullest first. A file system is identified by its host and its
 * size.
 */
export function disksOf(replicas: readonly api.Replica[], others: Processes | undefined): api.Disk[] {
  const workers = (others?.workers ?? []).filter(({ state }) => state === 'alive');
  const disks = new Map<string, { host: string; processes: string[]; use: DiskUse }>();
  const ofReplicas = replicas.map(({ id, condition, grpc }) => ({ id, condition, address: addressIn(grpc) }));
  const ofWorkers = workers.map(({ id, info }) => ({
    id,
    condition: info?.condition,
    address: addressIn(info?.condition?.listener),
  }));
  const shared = new Set([...sharedNames(ofReplicas), ...sharedNames(ofWorkers)]);
  for (const { id, condition, address } of [...ofReplicas, ...ofWorkers]) {
    if (condition?.disk === undefined) continue;
    const { host, disk } = condition;
    // If several machines have the same host name, their addresses distinguish them.
    const key = `${host} ${disk.totalBytes} ${shared.has(host) ? address : ''}`;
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

/**
 * Returns the host part of the address on which a process listens. It is empty if there is no such address,
 * or if that is on loopback, where one machine has many addresses.
 */
function addressIn(listener = ''): string {
  const host = listener === '' ? '' : hostAndPort(listener.replace(/^(tls|tcp):/, '')).host;
  return /^(127\.|::1$|localhost$)/.test(host) ? '' : host;
}

/**
 * Returns the host names that several machines have, as servers that were made from one image do. Such a name
 * shows in that processes of one role report it from different addresses.
 */
function sharedNames(
  processes: readonly {
    readonly condition: { readonly host: string } | undefined;
    readonly address: string;
  }[],
): string[] {
  const addresses = new Map<string, string>();
  return processes.flatMap(({ condition, address }) => {
    if (condition === undefined || address === '') return [];
    const other = addresses.get(condition.host) ?? address;
    addresses.set(condition.host, address);
    return other === address ? [] : [condition.host];
  });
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
