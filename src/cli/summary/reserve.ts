/** A worker's reserve of stem cells, as its tables show it. It is a part of the host's used memory. */

export interface WorkerReserve {
  /** Both are undefined if the worker keeps no reserve. */
  readonly reserveCells?: number | undefined;
  readonly reserveMemoryMib?: number | undefined;
}

export const RESERVE_TITLE = 'STEM CELL RESERVE';

/** Undefined: it is empty. */
export function reserveText({ reserveCells = 0, reserveMemoryMib = 0 }: WorkerReserve): string | undefined {
  return reserveCells === 0 ? undefined : `${reserveCells} (${reserveMemoryMib}Mi)`;
}
