/** The configurations of processes on the fixed ports, for `baton generate` and for the agent of a host. */
import { joinHostPort } from '../../src/lib/host-port.ts';
import type { TlsFiles } from '../../src/tls/files.ts';
import { PORTS, SANDBOX_PORTS, type Place, type Site, type Unit } from './site.ts';

export interface Tokens {
  readonly api: string;
  readonly replica: string;
  readonly worker: string;
  readonly dataPlane: string;
}

export interface ProcessSite extends Pick<
  Site,
  'cluster' | 'stateDir' | 'caller' | 'capacity' | 'isolation'
> {
  readonly listenHost: string;
  readonly tls: (unit: Unit) => TlsFiles | undefined;
  readonly tokens: Tokens;
}

export interface BusUser {
  /** Of the NATS servers, the preferred one first. */
  readonly hosts: readonly string[];
  readonly password: string;
}

/** Begins at another host for each index, to spread the processes over them. */
export function rotated<T>(all: readonly T[], index: number): T[] {
  const first = index % Math.max(1, all.length);
  return [...all.slice(first), ...all.slice(0, first)];
}

function natsKeys(user: string, { hosts, password }: BusUser): object {
  return { servers: hosts.map((host) => `nats://${joinHostPort(host, PORTS.nats)}`), user, password };
}

export function controlPlaneFile(
  site: ProcessSite,
  place: Place,
  bus: BusUser & { readonly systemPassword: string },
  members: readonly Place[],
): object {
  return {
    cluster: site.cluster,
    replica: place.id,
    dataDir: site.stateDir('control-plane'),
    tls: site.tls('control-plane'),
    members: members.map(({ id, host }) => ({
      id,
      grpc: joinHostPort(host, PORTS.grpc),
      http: joinHostPort(host, PORTS.http),
    })),
    nats: {
      ...natsKeys(`replica-${place.id}`, bus),
      system: { user: 'system', password: bus.systemPassword },
    },
    grpc: { host: site.listenHost, port: PORTS.grpc },
    http: { host: site.listenHost, port: PORTS.http },
    tokens: site.tokens,
  };
}

export function dataPlaneFile(site: ProcessSite, place: Place, bus: BusUser): object {
  const { listenHost: host } = site;
  const tls = site.tls('data-plane');
  return {
    cluster: site.cluster,
    dataPlane: place.id,
    stateDir: site.stateDir('data-plane'),
    tls,
    nats: natsKeys(`data-plane-${place.id}`, bus),
    caller: { host, port: PORTS.caller, tls: tls && { cert: tls.cert, key: tls.key } },
    peer: { host, port: PORTS.peer },
    admin: { host, port: PORTS.admin },
    advertiseHost: place.host,
    tokens: { dataPlane: site.tokens.dataPlane },
  };
}

export function workerFile(site: ProcessSite, place: Place, bus: BusUser): object {
  const tls = site.tls('worker');
  return {
    cluster: site.cluster,
    worker: place.id,
    stateDir: site.stateDir('worker'),
    tls,
    nats: natsKeys(`worker-${place.id}`, bus),
    host: place.host,
    ports: SANDBOX_PORTS,
    entryPort: tls && PORTS.entry,
    admin: { host: site.listenHost, port: PORTS.workerAdmin },
    callerUrl: `${tls ? 'tls' : 'http'}://${site.caller(place)}`,
    capacity: site.capacity,
    isolation: site.isolation,
    tokens: { worker: site.tokens.worker },
  };
}
