/**
 * Decides the size of a worker's reserve of stem cells (docs/internals/adr/0111-a-reserve-of-stem-cells.md).
 * A stem cell is a process that has booted in advance, and into which a start loads a JavaScript handler.
 * Recent starts ask for a few (stem-cell-demand.ts). Spare cells come on top of those, for the handlers that
 * the leader has counted (handler-count.ts). sandbox/process/javascript/cell-reserve.ts measures the host.
 *
 *   RV1  The spare cells of all workers of a host take at most a tenth of its free memory and process ids.
 *        Those of one worker take at most a tenth of its free ports and of its descriptors.
 *   RV2  They leave room for any one sandbox to reach its limits of memory and processes, because the kernel
 *        would kill or refuse that sandbox, and not a cell. They are gone before a paused sandbox is evicted.
 *   RV3  They use only capacity that the worker's sandboxes leave.
 *   RV4  A spare cell boots only while most of a core is idle. The busier the host, the longer the pause
 *        after it, because a boot delays some of the requests that run beside it.
 *   RV5  After a failed boot, the next one waits. The pause doubles with each further failure.
 */
import { limits } from '../../lib/limits.ts';
import { MEMORY_LIMIT_MIB } from '../model/function.ts';
import { roomOf } from './host-room.ts';
import { pauseReserveMiB } from './pause-cache.ts';
import type { HostMemory, UnusedCapacity } from './types.ts';

/** The cost of a cell with its jail, as measured with crun. Its memory includes the kernel's part. */
export const CELL = { leastMiB: 16, processes: 13, descriptors: 7 } as const;
/** The idle cores that a boot needs (RV4), and the time over which they are measured. */
export const IDLE = { cores: 0.7, overMs: 100 } as const;
/** The pause after a boot begins above this busy share of the cores, and grows with that share (RV4). */
const PACE = { fromShare: 0.1, msPerShare: 4_000 } as const;

/** The part of each free supply that spare cells may take (RV1). */
const SHARE = 1 / 10;
/** The most spare cells of a worker. Further ones would cost gigabytes, for bursts that few clusters have. */
const MAX_SPARE = 160;
/** The share of their room that boots fill. Otherwise each small change of free memory would cause a boot. */
const FILLED = 0.8;
/** One is for a handler's first sandbox, and one for scaling. */
const CELLS_PER_HANDLER = 2;
/** These get no cells. So three handlers need two, which every worker keeps anyway. */
const UNCOUNTED_HANDLERS = 2;
/** Cells outlast a lower count of handlers for this long, because functions and leaders come and go. */
const KEEP_MS = 300_000;
/** The pauses after failed boots (RV5). No start waits for a spare cell, so the longest one is long. */
const RETRY_MS = { first: 2_000, most: 300_000 } as const;

/** The resources that spare cells could use. Those that they hold now count as free. */
export interface Supplies {
  readonly host: HostMemory;
  /** The most that one sandbox may still grow before it reaches its memory limit. */
  readonly growthMiB: number;
  /** Threads count as processes. */
  readonly freeProcesses: number;
  readonly freePorts: number;
  /** The worker's limit of open files. */
  readonly descriptors: number;
  readonly unused: UnusedCapacity;
  /** The workers that share the host, including this one. */
  readonly workers: number;
  readonly cellMiB: number;
}

/** Returns the most spare cells that the worker may have (RV1 to RV3). */
export function roomForSpare(supplies: Supplies): number {
  const { host, growthMiB, freeProcesses, freePorts, descriptors, unused, workers, cellMiB } = supplies;
  const ownPart = (free: number, keptFree: number): number =>
    Math.min(free * SHARE, free - keptFree) / workers;
  const memoryMiB = Math.min(
    // The next sandbox may start before the next measurement, so the default limit always needs room.
    ownPart(roomOf(host).freeMiB, Math.max(growthMiB, MEMORY_LIMIT_MIB)),
    ownPart(host.availableMiB, pauseReserveMiB(host)),
    unused.memoryMiB,
  );
  const cells = Math.min(
    MAX_SPARE,
    memoryMiB / cellMiB,
    ownPart(freeProcesses, limits.jailProcesses) / CELL.processes,
    freePorts * SHARE,
    (descriptors * SHARE) / CELL.descriptors,
    unused.sandboxes,
  );
  return Math.max(0, Math.floor(cells));
}

/** Numbers of all cells, spare or not. The first is never above the second. */
export interface CellBounds {
  /** Below it, cells boot with idle CPU. */
  readonly fillTo: number;
  /** The cells above it end at once. */
  readonly most: number;
}

/** The cells that the leader's count of handlers asks for. */
export class ExpectedCells {
  #cells = 0;
  #peak = { cells: 0, atMs: 0 };

  /** The number that may stay, if there is room. */
  get tolerated(): number {
    return this.#peak.cells;
  }

  /** @param handlers the number that the worker may have to start at once */
  update(handlers: number, nowMs: number): void {
    this.#cells = Math.max(0, CELLS_PER_HANDLER * (handlers - UNCOUNTED_HANDLERS));
    if (this.#cells >= this.#peak.cells || nowMs - this.#peak.atMs >= KEEP_MS)
      this.#peak = { cells: this.#cells, atMs: nowMs };
  }

  /**
   * @param wanted the cells that the worker would keep without a reserve
   * @param room the result of {@link roomForSpare}
   */
  bounds(wanted: number, room: number): CellBounds {
    const within = (cells: number, spare: number): number =>
      Math.max(wanted, Math.min(cells, wanted + spare));
    return { fillTo: within(this.#cells, Math.floor(room * FILLED)), most: within(this.tolerated, room) };
  }
}

/** The pause after boots of spare cells have failed (RV5). */
export class BootBackoff {
  #pauseMs = 0;
  #untilMs = -Infinity;

  isOver(nowMs: number): boolean {
    return nowMs >= this.#untilMs;
  }

  onBoot(hasSucceeded: boolean, nowMs: number): void {
    this.#pauseMs = hasSucceeded ? 0 : Math.min(RETRY_MS.most, 2 * this.#pauseMs || RETRY_MS.first);
    this.#untilMs = nowMs + this.#pauseMs;
  }
}

/** Counters of CPU time at one moment. */
export interface CpuReading {
  readonly atMs: number;
  /** The cores on which the worker may run, and the sum of their idle times. */
  readonly cores: number;
  readonly idleMs: number;
  /** The CPU quotas of the worker's cgroups. `usedMs` is undefined if the kernel does not count that use. */
  readonly quotas: readonly { readonly cores: number; readonly usedMs: number | undefined }[];
}

const idleCoresOf = (before: CpuReading, after: CpuReading): number =>
  (after.idleMs - before.idleMs) / (after.atMs - before.atMs);

/** Whether a spare cell may boot, by the CPU that the host and each quota had left meanwhile (RV4). */
export function wasIdle(before: CpuReading, after: CpuReading): boolean {
  const elapsedMs = after.atMs - before.atMs;
  const idleCores = idleCoresOf(before, after);
  const leftInQuotas = after.quotas.map(({ cores, usedMs }, i) => {
    const earlierMs = before.quotas[i]?.usedMs;
    const isCounted = usedMs !== undefined && earlierMs !== undefined;
    return cores - (isCounted ? (usedMs - earlierMs) / elapsedMs : after.cores - idleCores);
  });
  return Math.min(idleCores, ...leftInQuotas) >= IDLE.cores;
}

/** Returns the pause after a boot, by the host's load before it (RV4). */
export function pauseMsAfterBoot(before: CpuReading, after: CpuReading): number {
  const busyShare = 1 - idleCoresOf(before, after) / after.cores;
  return Math.max(0, busyShare - PACE.fromShare) * PACE.msPerShare;
}
