/** The memory of baton's own processes on a host (docs/operate/hosts.md#sizing). */

/**
 * From this size on, the quarter that a worker does not offer has room for the other processes. A host of "2
 * GB" is above it.
 */
export const SMALL_HOST_MIB = 1_792;

/** Gives a worker the MiB of the other baton processes on its host. */
export const NEIGHBORS_VARIABLE = 'BATON_NEIGHBORS_MEMORY_MIB';

/** The agent and a data plane; on a replica host also a replica and NATS. */
export const neighborsMiB = (isReplica: boolean): number => (isReplica ? 352 : 128);

/** A further data plane, under load. */
export const DATA_PLANE_MIB = 128;

/**
 * Further data planes must fit into the quarter that the worker does not offer. On a replica host of the size
 * above, that is full.
 */
export function dataPlanesWithin(hostMiB: number, isReplica: boolean): number {
  if (hostMiB < SMALL_HOST_MIB) return 1;
  const availableMiB = (hostMiB - SMALL_HOST_MIB) / 4 + neighborsMiB(true) - neighborsMiB(isReplica);
  return 1 + Math.floor(availableMiB / DATA_PLANE_MIB);
}

/** The default of deploy/run-nats.sh (docs/operate/repairs.md#the-memory-of-nats). */
export const NATS_MEMORY_MIB = 512;

/** The soft limit of a NATS server that shares a host with baton. */
export function natsMemoryMiB(hostMiB: number): number {
  return hostMiB < SMALL_HOST_MIB ? Math.max(64, Math.floor(hostMiB / 8)) : NATS_MEMORY_MIB;
}
