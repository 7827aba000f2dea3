/** Answers the probes of data planes without TLS (proxy/client/probe.ts). The kernel would also answer for a frozen process. */
import { createServer, type Server } from 'node:net';

/** If the port is taken, as by another worker of this host, its owner answers. */
export function listenForProbes(host: string, port: number): Server {
  return createServer((socket) => socket.destroy())
    .on('error', () => undefined)
    .listen(port, host)
    .unref();
}
