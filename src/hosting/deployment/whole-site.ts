/**
 * The configurations of a cluster whose processes and passwords are all known: for `baton up` and `baton
 * generate`.
 */
import { assert } from '../../lib/assert.ts';
import { renderNatsConf, type NatsUser } from '../nats/render.ts';
import {
  addressOf,
  controlPlaneFile,
  dataPlaneFile,
  rotated,
  workerFile,
  type BusUser,
  type ProcessSite,
} from './process-files.ts';
import type { Place, Unit } from './site.ts';

export interface WholeSite extends ProcessSite {
  /** `near`: the host under which the replica with the same index reaches it. */
  readonly nats: readonly (Place & { readonly near?: string })[];
  readonly replicas: readonly Place[];
  readonly dataPlanes: readonly Place[];
  /** `fleet`: the simulated workers in the process. */
  readonly workers: readonly (Place & { readonly fleet?: readonly string[] })[];
  /** Of a NATS user. */
  readonly password: (user: string) => string;
}

function find<P extends Place>(places: readonly P[], id: string): { place: P; index: number } {
  const place = places.find((one) => one.id === id);
  assert(place !== undefined, `the site has no process ${id}`);
  return { place, index: places.indexOf(place) };
}

export function natsConfIn(site: WholeSite, id: string): string {
  const { cluster, nats, password } = site;
  const { place: own } = find(nats, id);
  const listener = { ...own, host: site.listenHost };
  const advertise = own.host === listener.host ? undefined : addressOf(own, 'route');
  const users = (role: string, places: readonly Place[]): NatsUser[] =>
    places.map((place) => ({ ...place, password: password(`${role}-${place.id}`) }));
  const others = nats.filter((server) => server.id !== id).map((server) => addressOf(server, 'route'));
  return renderNatsConf({
    cluster,
    serverName: id,
    storeDir: site.stateDir('nats'),
    tls: site.tls('nats'),
    listen: addressOf(listener, 'nats'),
    systemPassword: password('system'),
    routes:
      others.length === 0
        ? undefined
        : { listen: addressOf(listener, 'route'), password: password('route'), others, advertise },
    replicas: users('replica', site.replicas),
    dataPlanes: users('data-plane', site.dataPlanes),
    workers: users('worker', site.workers),
  });
}

/** Each process of a kind prefers another NATS server. */
export function configIn(site: WholeSite, unit: Exclude<Unit, 'nats'>, id: string): object {
  const places = { 'control-plane': site.replicas, 'data-plane': site.dataPlanes, worker: site.workers };
  const { place, index } = find(places[unit], id);
  const isReplica = unit === 'control-plane';
  const bus: BusUser = {
    servers: rotated(site.nats, index).map((server, i) =>
      isReplica && i === 0 ? { ...server, host: server.near ?? server.host } : server,
    ),
    password: site.password(`${isReplica ? 'replica' : unit}-${id}`),
  };
  if (isReplica)
    return controlPlaneFile(site, place, { ...bus, systemPassword: site.password('system') }, site.replicas);
  return (unit === 'worker' ? workerFile : dataPlaneFile)(site, place, bus);
}
