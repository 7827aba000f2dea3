/**
 * A process of {@link OutsideLoad}. It responds to every request, and uses the share of a core that its
 * parent last sent. It sends its port to the parent, and exits with it.
 */
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';

/** Short, so that the load is even. */
const PERIOD_MS = 5;

let share = 0;
let lastMs = performance.now();
process.on('message', (message: number) => (share = message));
process.on('disconnect', () => process.exit());

setInterval(() => {
  const nowMs = performance.now();
  const dueUs = 1_000 * share * Math.min(nowMs - lastMs, 4 * PERIOD_MS);
  lastMs = nowMs;
  const before = process.cpuUsage();
  for (let usedUs = 0; usedUs < dueUs;) {
    const { user, system } = process.cpuUsage(before);
    usedUs = user + system;
  }
}, PERIOD_MS);

const server = createServer((request, response) => request.resume().on('end', () => response.end('done')));
server.listen(0, '127.0.0.1', () => process.send?.((server.address() as AddressInfo).port));
