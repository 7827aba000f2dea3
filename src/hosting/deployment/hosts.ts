/**
 * Machines with the units of deploy/systemd. Each has a data plane and a worker; the first three or five a
 * replica and its NATS server too.
 */
import { joinHostPort } from '../../lib/host-port.ts';
import type { SiteFiles } from './files.ts';
import { callerNames, certificateFor, PORTS, STATE_DIR, type Place, type Site } from './site.ts';

export function hostsSite(
  cluster: string,
  hosts: readonly string[],
  replicaCount: number,
  tls: boolean,
): Site {
  const places = (prefix: string): Place[] => hosts.map((host, i) => ({ id: `${prefix}${i + 1}`, host }));
  const replicas = places('r')
    .slice(0, replicaCount)
    .map(({ id, host }, i) => ({ id, host, nats: { id: `n${i + 1}`, host, near: '127.0.0.1' } }));
  const [dataPlanes, workers] = [places('dp'), places('w')];
  const certificates = [
    ...replicas.map(({ nats }) => certificateFor(`${nats.host}/tls/nats`, nats.id, 'nats', [nats.host])),
    ...replicas.map(({ id, host }) => certificateFor(`${host}/tls/control-plane`, id, 'replica', [host])),
    ...dataPlanes.map(({ id, host }) =>
      certificateFor(`${host}/tls/data-plane`, id, 'data-plane', callerNames(host)),
    ),
    ...workers.map(({ id, host }) => certificateFor(`${host}/tls/worker`, id, 'worker', [host])),
  ];
  return {
    cluster,
    replicas,
    dataPlanes,
    workers,
    certificates: tls ? certificates : [],
    caller: ({ host }) => joinHostPort(host, PORTS.caller),
    stateDir: (unit) => `${STATE_DIR}/${unit}`,
    capacity: undefined,
    // The unit runs as root: with `auto`, so would functions on a host whose jails do not work.
    isolation: 'jail',
  };
}

/** A folder for each host, which becomes its /etc/baton. JSON is YAML. */
export function hostsFiles(
  files: SiteFiles,
  { replicas, dataPlanes, workers }: Site,
): Record<string, string> {
  const named = (
    places: readonly Place[],
    name: string,
    texts: Readonly<Record<string, string>>,
  ): [string, string][] => places.map(({ id, host }) => [`${host}/${name}`, texts[id] ?? '']);
  return Object.fromEntries([
    ...named(
      replicas.map(({ nats }) => nats),
      'nats.conf',
      files.nats,
    ),
    ...named(replicas, 'control-plane.yaml', files.controlPlane),
    ...named(dataPlanes, 'data-plane.yaml', files.dataPlane),
    ...named(workers, 'worker.yaml', files.worker),
    ['api-token', `${files.apiToken}\n`],
  ]);
}
