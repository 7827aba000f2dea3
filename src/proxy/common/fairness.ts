/**
 * Resumes a paused body in the next turn of the event loop. The proxy's connections call it when a socket has
 * drained, so that each body is read one piece per turn. Without the pause, libuv reads up to 32 times 64 KiB
 * from one connection per turn. A small request needs several turns, and would wait for that much of every
 * large body each time.
 */
export function inNextTurn(readOn: () => void): void {
  setImmediate(readOn);
}
