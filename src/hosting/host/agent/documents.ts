/** Turns the cluster's reply into the configurations of this host's processes. */
import type { HostConfig, ReplicaHostConfig } from '../../../api/client/client.ts';
import { isLoopback } from '../../../config/common.ts';
import { joinHostPort } from '../../../lib/host-port.ts';
import { dataPlaneIdsOf } from '../../../lib/ids.ts';
import { filesIn } from '../../../tls/files.ts';
import {
  controlPlaneFile,
  dataPlaneFile,
  rotated,
  workerFile,
  type ProcessSite,
} from '../../deployment/process-files.ts';
import { PORTS, type Unit } from '../../deployment/site.ts';
import type { NatsConf, NatsUser } from '../../nats/render.ts';
import { clusterKeyFile, peersFile, stateDirectory, tlsDirectory, type HostPaths } from '../paths.ts';
import type { HostRecord } from '../record.ts';

export type Section = Exclude<Unit, 'nats'>;
export type Documents = Readonly<Partial<Record<Section, object>>>;
export type Listening = Pick<HostRecord, 'listenHost' | 'isolation' | 'isPublic' | 'publicAddress'>;

/** The address at which this host's own programs reach its listeners. */
export const nearHost = ({ listenHost }: Listening): string =>
  isLoopback(listenHost) ? listenHost : '127.0.0.1';

/**
 * The replica hosts for calls and for NATS: this one first; a host without a replica begins at one that
 * depends on its number.
 */
export function replicaHosts({ replicas, number, run }: HostConfig, host: Listening): string[] {
  const others = rotated(replicas, number).flatMap((one) => (one.number === number ? [] : [one.address]));
  return run.includes('nats') || others.length === 0 ? [nearHost(host), ...others] : others;
}

export function documentsOf(
  paths: HostPaths,
  host: Listening,
  config: HostConfig,
  callerPort: number,
): Documents {
  const { cluster, address, number, replica, passwords } = config;
  const { listenHost, isolation } = host;
  const { api = '', replica: replicaToken = '', worker = '', dataPlane = '' } = config.tokens ?? {};
  const site: ProcessSite = {
    cluster,
    listenHost,
    isolation,
    capacity: undefined,
    public: host.isPublic || undefined,
    caller: () => joinHostPort(address, callerPort),
    stateDir: (unit) => stateDirectory(paths, unit),
    tls: (unit) => ({ ...filesIn(tlsDirectory(paths, unit)), peers: peersFile(paths) }),
    tokens: { api, replica: replicaToken, worker, dataPlane },
  };
  const servers = replicaHosts(config, host).map((one) => ({ host: one }));
  const place = (prefix: string): { id: string; host: string } => ({ id: prefix + number, host: address });
  const url = host.publicAddress && `https://${joinHostPort(host.publicAddress, callerPort)}`;
  const queue = { elastic: true };
  const members = [...config.replicas.filter((one) => one.number !== number), { address, number }]
    .sort((a, b) => a.number - b.number)
    .map((one) => ({ id: `r${one.number}`, host: one.address }));
  const bus = { servers, password: passwords?.replica ?? '', systemPassword: replica?.systemPassword ?? '' };
  return {
    ...(replica && {
      'control-plane': {
        ...controlPlaneFile(site, place('r'), bus, members),
        queue,
        clientCertificates: 'optional',
        hosts: { keyFile: clusterKeyFile(paths) },
      },
    }),
    'data-plane': {
      ...dataPlaneFile(site, { ...place('dp'), url }, { servers, password: passwords?.dataPlane ?? '' }),
      queue,
    },
    worker: {
      ...workerFile(site, place('w'), { servers, password: passwords?.worker ?? '' }),
      ...(isLoopback(listenHost) && { listenHost }),
    },
  };
}

export function natsConfOf(
  paths: HostPaths,
  { listenHost }: Listening,
  { cluster, address, number, replicas }: HostConfig,
  replica: ReplicaHostConfig,
): NatsConf {
  const users = (prefix: string, key: 'replica' | 'dataPlane' | 'worker'): NatsUser[] =>
    replica.users.flatMap((user) => {
      const password = user.passwords?.[key] ?? '';
      const ids = key === 'dataPlane' ? dataPlaneIdsOf(user.number, user.dataPlanes) : [prefix + user.number];
      return password === '' ? [] : ids.map((id) => ({ id, password }));
    });
  return {
    cluster,
    serverName: `n${number}`,
    listen: joinHostPort(listenHost, PORTS.nats),
    storeDir: stateDirectory(paths, 'nats'),
    tls: filesIn(tlsDirectory(paths, 'nats')),
    pinnedKeys: { clients: replica.clientKeys, routes: replica.routeKeys },
    systemPassword: replica.systemPassword,
    routes: {
      listen: joinHostPort(listenHost, PORTS.route),
      password: replica.routePassword,
      others: replica.routes.map((other) => joinHostPort(other.address, PORTS.route)),
      elastic: {
        self: joinHostPort(address, PORTS.route),
        isJoining: !replicas.some((one) => one.number === number),
      },
    },
    replicas: users('r', 'replica'),
    dataPlanes: users('dp', 'dataPlane'),
    workers: users('w', 'worker'),
  };
}
