/**
 * Keeps a worker's reserve of stem cells: it measures the host, ends the spare cells that have lost their
 * room, and boots others with idle CPU. core/worker/spare-cells.ts has the rules.
 */
import type { SpareCells } from '../../../core/model/messages/memory-room.ts';
import {
  BootBackoff,
  CELL,
  ExpectedCells,
  IDLE,
  pauseMsAfterBoot,
  roomForSpare,
  wasIdle,
  type CpuReading,
  type Supplies,
} from '../../../core/worker/spare-cells.ts';
import type { HostMemory, ReserveTerms } from '../../../core/worker/types.ts';
import { sleep } from '../../../lib/waiting.ts';
import { Census } from '../../../os/supplies/census.ts';
import { cpuCounters } from '../../../os/supplies/idle-cpu.ts';
import { freeProcesses, openFilesLimit } from '../../../os/supplies/process-limits.ts';
import type { Clock } from '../../../ports/system.ts';
import type { PortCursor } from '../ports.ts';
import type { StemCells } from './stem-cells.ts';

/** On a full host, each start measures the memory. The other supplies are read only after this time. */
const READ_EVERY_MS = 500;

type Others = Pick<Supplies, 'freeProcesses' | 'freePorts' | 'descriptors' | 'workers'>;

export class CellReserve {
  /** The worker's part of the decision. Undefined: it has not begun. */
  terms: (() => ReserveTerms) | undefined;
  readonly #cells: StemCells;
  readonly #ports: PortCursor;
  readonly #clock: Clock;
  readonly #expected = new ExpectedCells();
  readonly #backoff = new BootBackoff();
  /** The leader counts the workers of a host across containers, and this across clusters. */
  readonly #neighbours = new Census('baton-reserve');
  #others: { readonly atMs: number; readonly supplies: Others } | undefined;
  #room = 0;
  #isFilling = false;

  constructor(cells: StemCells, ports: PortCursor, clock: Clock) {
    this.#cells = cells;
    this.#ports = ports;
    this.#clock = clock;
    cells.most = (wanted) => this.#expected.bounds(wanted, this.#room).most;
  }

  get spare(): SpareCells {
    const count = this.#cells.spare;
    return { count, memoryMiB: count * this.#cellMiB };
  }

  /** Some OCI runtimes need more for a jail than crun. */
  get #cellMiB(): number {
    return Math.max(CELL.leastMiB, Math.ceil(this.#cells.measuredMiB));
  }

  /**
   * Call this with each reading of the host's memory, at least once a second.
   * @param growthMiB the most that one sandbox may still grow
   */
  review(host: HostMemory, growthMiB: number): void {
    if (this.terms === undefined) return;
    const { handlers, unused } = this.terms();
    this.#expected.update(handlers?.perWorker ?? 0, this.#clock.now());
    if (this.#expected.tolerated > this.#cells.least) {
      const others = this.#readOthers();
      const workers = Math.max(others.workers, handlers?.workersPerHost ?? 1);
      this.#room = roomForSpare({ ...others, workers, host, growthMiB, unused, cellMiB: this.#cellMiB });
    } else this.close();
    this.#cells.trim();
    if (!this.#isFilling) void this.#fill();
  }

  close(): void {
    this.#room = 0;
    this.#neighbours.leave();
  }

  #readOthers(): Others {
    const atMs = this.#clock.now();
    if (this.#others !== undefined && atMs - this.#others.atMs < READ_EVERY_MS) return this.#others.supplies;
    const { spare } = this.#cells;
    const supplies = {
      freeProcesses: freeProcesses() + spare * CELL.processes,
      freePorts: this.#ports.countFree() + spare,
      descriptors: openFilesLimit(),
      workers: this.#neighbours.join(atMs),
    };
    this.#others = { atMs, supplies };
    return supplies;
  }

  /** Boots one cell at a time, until there are enough or the host has other work. */
  async #fill(): Promise<void> {
    const cells = this.#cells;
    const mayBoot = (): boolean => {
      const { wanted } = cells;
      const { fillTo } = this.#expected.bounds(wanted, this.#room);
      return fillTo > wanted && cells.mayGrowTo(fillTo) && this.#backoff.isOver(this.#clock.now());
    };
    const read = (): CpuReading => ({ atMs: this.#clock.now(), ...cpuCounters() });
    this.#isFilling = true;
    while (mayBoot()) {
      const before = read();
      await sleep(this.#clock, IDLE.overMs);
      const after = read();
      if (!wasIdle(before, after) || !mayBoot()) break;
      const hasBooted = await cells.add();
      this.#backoff.onBoot(hasBooted, this.#clock.now());
      await sleep(this.#clock, pauseMsAfterBoot(before, after));
    }
    this.#isFilling = false;
  }
}
