/** Opens the socket of a sandbox's server. */
import type { Server } from 'node:net';
import type { StartModule } from '../protocol.ts';

/** All data planes connect here, and the loop accepts one connection in a turn; the system may allow less. */
const BACKLOG = 4_096;
/** The port and the address type of a unix socket. */
const NONE = -1;

type ListenStep = (path: string, port: number, addressType: number, backlog: number) => void;

/**
 * `server.listen` loads node:cluster with a dozen modules, which is a twentieth of a small function's start,
 * and then calls `_listen2`. That method is private, but Node keeps its name for packages that wrap it
 * (lib/net.js). It leaves `server.address()` empty.
 * @param isVisible the function can reach the server
 */
export function listenOn(server: Server, address: StartModule['listen'], isVisible: boolean): void {
  const lastStep = Reflect.get(server, '_listen2') as ListenStep | undefined;
  if (isVisible || lastStep === undefined || !('path' in address))
    server.listen({ ...address, backlog: BACKLOG });
  else lastStep.call(server, address.path, NONE, NONE, BACKLOG);
}
