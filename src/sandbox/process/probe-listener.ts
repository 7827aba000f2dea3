/**
 * Answers the probes of data planes without TLS (proxy/client/probe.ts). The kernel would also answer for
 * frozen processes, and the main thread may wait for a disk while the sandboxes work.
 */
import type { Worker } from 'node:worker_threads';
import type { HostPort } from '../../lib/host-port.ts';
import { startThread } from '../../os/thread.ts';

export function listenForProbes(address: HostPort, id: string): Worker {
  const thread = startThread(new URL('./probe-thread', import.meta.url), { address, id });
  thread.unref();
  return thread;
}
