/** The latest measurements of one worker. Not every heartbeat has all of them. */
import type { RevisionId } from '../../lib/ids.ts';
import type { MemoryUsage, WorkerReadings } from '../model/worker-report.ts';

export interface Readings extends Pick<WorkerReadings, 'room' | 'begunStarts'> {
  /** An entry may outlast the revision's last sandbox on this worker. */
  readonly memoryMiB: ReadonlyMap<RevisionId, number>;
  /** The same for one sandbox. */
  readonly sandboxMiB: ReadonlyMap<RevisionId, number>;
  /** The same for the largest sandbox. */
  readonly largestMiB: ReadonlyMap<RevisionId, number>;
  /** Its cores, and those that each revision uses. Undefined: it has reported none. */
  readonly cores?: number | undefined;
  readonly usedCores: ReadonlyMap<RevisionId, number>;
}

export const NO_READINGS: Readings = {
  memoryMiB: new Map(),
  sandboxMiB: new Map(),
  largestMiB: new Map(),
  usedCores: new Map(),
};

export function mergeReadings(last: Readings, { room, begunStarts, memory, cpu }: WorkerReadings): Readings {
  return {
    room,
    begunStarts,
    memoryMiB: memory
      ? new Map(memory.revisions.map((id, i) => [id, memory.mebibytes[i] ?? 0]))
      : last.memoryMiB,
    sandboxMiB: memory && memory.sandboxes.length > 0 ? meansOf(memory) : last.sandboxMiB,
    largestMiB: memory
      ? new Map(memory.revisions.map((id, i) => [id, memory.largest[i] ?? 0]))
      : last.largestMiB,
    cores: cpu?.cores ?? last.cores,
    usedCores: cpu
      ? new Map(cpu.revisions.map((id, i) => [id, (cpu.millis[i] ?? 0) / 1_000]))
      : last.usedCores,
  };
}

/** The memory that the end of one sandbox frees. The last clone also frees its template, which only `least` includes. */
function meansOf({ revisions, mebibytes, sandboxes, least }: MemoryUsage): Map<RevisionId, number> {
  const meanOf = (i: number): number =>
    sandboxes[i] === 1
      ? Math.max(mebibytes[i] ?? 0, least[i] ?? 0)
      : (mebibytes[i] ?? 0) / (sandboxes[i] || 1);
  return new Map(revisions.map((id, i) => [id, meanOf(i)]));
}
