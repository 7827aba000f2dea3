/** The two kinds of callers. */
import {
  Load,
  poissonArrivals,
  runOpenLoop,
  type OpenLoopFigures,
  type Send,
} from '../../cluster/testbed/load.ts';
import { prng } from '../../src/lib/prng.ts';

export interface Callers {
  /** Requests due in a second; 0 for a closed loop. */
  readonly rate: number;
  readonly run: (send: Send) => Promise<OpenLoopFigures>;
}

const LOOPS = 128;

/** Poisson arrivals, the same in every run. A request that finds no free connection opens one. */
export function offering(rate: number, seconds: number): Callers {
  const arrivalsMs = poissonArrivals(prng(`cold ${rate}`), rate, Math.ceil(rate * seconds));
  return { rate, run: (send) => runOpenLoop(arrivalsMs, send) };
}

/** A fixed number of connections. Each sends its next request when the last one has ended. */
export function saturating(isOver: (seconds: number) => boolean): Callers {
  const run = async (send: Send): Promise<OpenLoopFigures> => {
    const beganMs = performance.now();
    const latenciesMs: number[] = [];
    const failures = new Map<string, number[]>();
    const load: Load = new Load(send, ({ ms, failure }) => {
      if (failure === '') latenciesMs.push(ms);
      else if (failures.has(failure)) failures.get(failure)?.push(ms);
      else failures.set(failure, [ms]);
      if (isOver((performance.now() - beganMs) / 1_000)) load.halt();
    });
    await load.closedLoop(LOOPS).ended();
    return { latenciesMs, lateMs: [], failures, tookMs: performance.now() - beganMs };
  };
  return { rate: 0, run };
}

export const saturatingFor = (seconds: number): Callers => saturating((passed) => passed >= seconds);
