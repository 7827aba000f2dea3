/** Ctrl-C during work that has started something in the cluster. */
import { constants } from 'node:os';

const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

/**
 * `timeout` and `npm run` pass on a signal that the whole process group gets too, so one interruption arrives
 * twice.
 */
const DUPLICATE_MS = 500;

/**
 * Calls `stop` at the first signal. A later one ends the program at once.
 * @returns a function that removes the listeners
 */
export function onInterrupt(stop: (signal: NodeJS.Signals) => void): () => void {
  let firstMs: number | undefined;
  const listener = (signal: NodeJS.Signals): void => {
    if (firstMs === undefined) {
      firstMs = performance.now();
      stop(signal);
    } else if (performance.now() - firstMs > DUPLICATE_MS) process.exit(128 + constants.signals[signal]);
  };
  for (const signal of SIGNALS) process.on(signal, listener);
  return () => {
    for (const signal of SIGNALS) process.off(signal, listener);
  };
}
