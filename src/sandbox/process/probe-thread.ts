/** The thread of probe-listener.ts. */
import { createServer } from 'node:net';
import { workerData } from 'node:worker_threads';
import type { HostPort } from '../../lib/host-port.ts';
import { writeUptime } from '../../lib/uptime.ts';

const { address, id } = workerData as { address: HostPort; id: string };

createServer((socket) => {
  socket
    .on('error', () => undefined)
    .write(writeUptime(performance.timeOrigin, process.uptime() * 1_000, id));
  socket.destroySoon();
})
  // If the port is taken, as by another worker of this host, its owner answers.
  .on('error', () => undefined)
  .listen(address);
