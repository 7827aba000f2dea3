/**
 * Resumes a paused body in the next turn of the event loop. The proxy's connections call it when a socket has
 * drained, so that each body is read one piece per turn. If a body resumed at once, libuv (Node's I/O
 * library) would read up to 32 times 64 KiB from its connection in one turn. A small request needs several
 * turns, and in each of them it would wait for those 2 MiB of every large body.
 */
export function inNextTurn(readOn: () => void): void {
  setImmediate(readOn);
}
