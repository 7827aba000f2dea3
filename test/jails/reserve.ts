/** Fills a worker's reserve of stem cells, and ends it by a lack of room and by the worker's own end. */
import { isDeepStrictEqual } from 'node:util';
import type { UnusedCapacity } from '../../src/core/worker/types.ts';
import { until } from '../e2e/harness.ts';
import type { Bench } from '../integration/drivers/harness.ts';
import { atRest, endAll, holdingsOf, NOTHING, startMany } from './holdings.ts';

const AMPLE: UnusedCapacity = { memoryMiB: 65_536, sandboxes: 1_024 };
/** A host with little free memory has room for fewer cells, and a busy one boots no more. */
const STEADY_MS = 10_000;
const TIMEOUT_MS = 300_000;

export interface Outcome {
  readonly ok: boolean;
  readonly rows: readonly object[];
}

/** @param bench has a reserve and two other stem cells. It is closed afterwards */
export async function cycleReserve(bench: Bench, wanted: number): Promise<Outcome> {
  let cells = 0;
  let unused = { ...AMPLE, memoryMiB: 0 };
  const handlers = { perWorker: Math.ceil(wanted / 2) + 3, workersPerHost: 1 };
  bench.driver.keepReserve?.(() => ({ handlers, unused }));
  bench.driver.onReading?.(({ host }) => void (cells = host?.spareCells?.count ?? cells));
  const first = await startMany(bench, 1);
  const look = holdingsOf(first[0]?.address ?? '');
  await endAll(bench, first);
  const before = await atRest(look);
  const rows: object[] = [{ when: 'without a reserve', ...before }];
  const fill = async (): Promise<void> => {
    unused = AMPLE;
    let last = { cells, atMs: performance.now() };
    const isFull = (): boolean => {
      if (cells !== last.cells) last = { cells, atMs: performance.now() };
      return cells >= wanted || (cells > 0 && performance.now() - last.atMs >= STEADY_MS);
    };
    await until('a full reserve, which needs idle CPU', isFull, TIMEOUT_MS);
    const holdings = await atRest(look);
    rows.push({ when: `with ${cells} cells in reserve`, ...holdings });
  };
  await fill();
  unused = { ...AMPLE, memoryMiB: 0 };
  await until('an empty reserve', () => cells === 0, TIMEOUT_MS);
  const after = await atRest(look);
  rows.push({ when: 'after their end', ...after });
  await fill();
  await bench.driver.close();
  await atRest(look);
  rows.push({ when: 'after their worker', ...look() });
  return { ok: isDeepStrictEqual(after, before) && isDeepStrictEqual(look(), NOTHING), rows };
}
