/** Real time. */
import type { Clock, Timer } from '../ports/system.ts';

/**
 * Both clocks read the machine's monotonic time; one begins with this process, the other with the machine. So
 * times of two processes on one machine can be compared, even if the wall clock is changed.
 */
const ORIGIN_TRIES = 16;
const ORIGIN_MS = originMs();

export const systemClock: Clock = {
  now: () => ORIGIN_MS + performance.now(),
  wall: () => Date.now(),
  after(delayMs, run): Timer {
    const timer = setTimeout(run, Math.max(0, delayMs));
    return { cancel: () => clearTimeout(timer) };
  },
  soon: (run) => void setImmediate(run),
};

/** For a wait that must not keep the process alive. */
export const backgroundClock: Pick<Clock, 'after'> = {
  after(delayMs, run): Timer {
    const timer = setTimeout(run, Math.max(0, delayMs)).unref();
    return { cancel: () => clearTimeout(timer) };
  },
};

/**
 * Takes the reading with the shortest time between the two clocks: if the process is interrupted between
 * them, all of its times would be off by that much.
 */
function originMs(): number {
  let best = { aroundMs: Infinity, originMs: 0 };
  for (let tries = 0; tries < ORIGIN_TRIES; tries++) {
    const before = performance.now();
    const machineMs = Number(process.hrtime.bigint()) / 1e6;
    const after = performance.now();
    if (after - before < best.aroundMs)
      best = { aroundMs: after - before, originMs: machineMs - (before + after) / 2 };
  }
  return best.originMs;
}
