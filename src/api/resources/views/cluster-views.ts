/**
 * Converts the leader's rows for workers, sandboxes and data planes, and the progress of its reconstruction,
 * to API messages. The API's handlers use it for their lists and for the status.
 */
import type { DataPlaneRow, SandboxRow, WorkerRow } from '../../../core/leader/types.ts';
import type * as api from '../../../wire/gen/baton/api/v1/api.ts';
import type { TermView } from '../../server/backend.ts';
import { certificateView } from './certificate-views.ts';
import { baseUrlOf } from './function-views.ts';

export function workerView(row: WorkerRow): api.Worker {
  return {
    id: row.id,
    state: row.state === 'alive' && row.isUnreachable ? 'unreachable' : row.state,
    cordoned: row.cordoned,
    draining: row.draining,
    driver: row.driver,
    isolation: row.isolation,
    hostId: row.hostId,
    hostPorts: row.hostPorts,
    machine: row.info?.machine,
    labels: Object.fromEntries(row.labels.map(({ name, value }) => [name, value])),
    artifacts: row.artifacts,
    sandboxes: row.sandboxes,
    cpuMillis: row.capacity.cpuMillis,
    memoryMib: row.capacity.memoryMiB,
    maxSandboxes: row.capacity.sandboxes,
    allocatedCpuMillis: row.allocated.cpuMillis,
    allocatedMemoryMib: row.allocated.memoryMiB,
    hostMemoryMib: row.room?.totalMiB,
    usedMemoryMib: row.room?.usedMiB,
    reserveCells: row.room?.spareCells?.count,
    reserveMemoryMib: row.room?.spareCells?.memoryMiB,
    heardMsAgo: Math.round(row.heardMsAgo),
    version: row.info?.version ?? '',
    certificate: certificateView(row.id, row.info?.certificate),
  };
}

export function sandboxView(row: SandboxRow): api.Sandbox {
  return {
    id: row.id,
    function: row.function,
    worker: row.worker,
    pid: row.pid,
    state: row.state,
    address: row.address,
    generation: row.generation,
    revision: row.number,
    ...(row.process !== undefined && { process: row.process }),
  };
}

export function dataPlaneView(row: DataPlaneRow): api.DataPlane {
  return {
    id: row.id,
    url: baseUrlOf(row),
    // If callers use an advertised URL, the data plane's own address (`caller`) is reported as the internal
    // one.
    ...(baseUrlOf(row) !== row.caller && { internalUrl: row.caller }),
    peer: row.peer,
    domain: row.domain,
    live: row.live,
    endpointSeq: row.endpointSeq,
    specIndex: row.specIndex,
    inFlight: row.inFlight,
    queued: row.queued,
    heardMsAgo: Math.round(row.heardMsAgo),
    version: row.info?.version ?? '',
    certificate: certificateView(row.id, row.info?.certificate),
  };
}

export function reconstructionOf(term: TermView): api.Reconstruction {
  const { phase, knownWorkers, reportedWorkers, ageMs, firstWorkerMs, allReportedMs, reconciledMs } = term;
  return {
    phase,
    knownWorkers,
    reportedWorkers,
    ageMs,
    firstWorkerMs,
    allReportedMs,
    reconciledMs,
    cause: term.cause,
    electionMs: term.electionMs,
  };
}
