/** The thread of probe-listener.ts. */
import { createServer } from 'node:net';
import { workerData } from 'node:worker_threads';
import type { HostPort } from '../../lib/host-port.ts';

createServer((socket) => socket.destroy())
  // If the port is taken, as by another worker of this host, its owner answers.
  .on('error', () => undefined)
  .listen(workerData as HostPort);
