/**
 * Reads one piece of each body per turn of the event loop. Without a pause libuv reads up to 32 times 64 KiB from one connection per turn,
 * and a small request, which needs several turns, would wait for that much of every large body each time.
 */
export function inNextTurn(readOn: () => void): void {
  setImmediate(readOn);
}
