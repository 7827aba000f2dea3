/**
 * The configurations of a host's data planes. Each has its own id, directory, peer port and admin port, and
 * shares all else with the first.
 */
import { dataPlaneIdsOf } from '../../../lib/ids.ts';
import { PORTS } from '../../deployment/site.ts';
import { nearHost, type Listening } from './documents.ts';
import {
  dataPlaneAt,
  keeperSocket,
  stateDirectory,
  type DataPlaneService,
  type HostPaths,
} from '../paths.ts';

/** For the calls of the host's own functions. Like the data planes' own admin ports, it is on loopback. */
export const RELAY_PORT = 7410;

/** @param position 1 for the first data plane */
export function ownPortsAt(position: number): { readonly peer: number; readonly admin: number } {
  return { peer: position === 1 ? PORTS.peer : PORTS.entry + position, admin: RELAY_PORT + position };
}

/**
 * @param first the configuration of a host's only data plane, with the operator's settings
 * @param number of the host
 */
export function dataPlaneFiles(
  paths: HostPaths,
  host: Listening & { readonly dataPlanes?: number },
  number: number,
  first: { readonly nats?: object; readonly peer?: object },
): (readonly [DataPlaneService, object])[] {
  const ids = dataPlaneIdsOf(number, host.dataPlanes);
  const near = (port: number): object => ({ host: nearHost(host), port });
  const admins = ids.map((id, i) => [id, near(ownPortsAt(i + 1).admin)] as const);
  return admins.map(([id, ownAdmin], i) => {
    const service = dataPlaneAt(i + 1);
    const siblings = Object.fromEntries(admins.filter(([other]) => other !== id));
    const keys = {
      ...first,
      dataPlane: id,
      stateDir: stateDirectory(paths, service),
      nats: { ...first.nats, user: `data-plane-${id}` },
      peer: { ...first.peer, port: ownPortsAt(i + 1).peer },
      sharedPorts: { keeper: keeperSocket(paths), relay: near(RELAY_PORT), ownAdmin, siblings },
    };
    return [service, keys];
  });
}
