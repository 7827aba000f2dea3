/**
 * Where the processes of a deployment run and how they reach each other, as in deploy/compose.yaml and
 * deploy/kubernetes.
 */
import type { PublicKey } from '../../config/data-plane.ts';
import { DEFAULT_PORTS } from '../../config/jail-network.ts';
import { DEFAULT_DOMAIN } from '../../lib/host-port.ts';
import type { Isolation, WorkerFile } from '../../config/worker.ts';
import type { Holder } from '../../tls/authority.ts';

export interface Place {
  readonly id: string;
  /** The host under which others reach it. */
  readonly host: string;
  /** Of a data plane: the base URL for callers, where they cannot reach `host`. */
  readonly url?: string | undefined;
  /** Where it differs from `PORTS`, because it shares its address with other processes of its kind. */
  readonly ports?: Partial<Record<keyof typeof PORTS, number>>;
}

/** A replica and the NATS server beside it. */
export interface ReplicaPlace extends Place {
  readonly nats: Place & {
    /** The host under which its own replica reaches it. */
    readonly near: string;
  };
}

/** A kind of process, as in the names of its files. */
export type Unit = 'nats' | 'control-plane' | 'data-plane' | 'worker';

export interface Certificate extends Holder {
  /** Below the deployment's folder. Its process finds it in `TLS_DIR/<unit>`. */
  readonly directory: string;
}

export interface Site {
  /** Names the cluster on the bus and on disk; never changes. */
  readonly cluster: string;
  readonly replicas: readonly ReplicaPlace[];
  readonly dataPlanes: readonly Place[];
  readonly workers: readonly Place[];
  /** None: no TLS. */
  readonly certificates: readonly Certificate[];
  /** `host:port` at which the functions of a worker call others. */
  readonly caller: (worker: Place) => string;
  readonly stateDir: (unit: Unit) => string;
  /** Of each worker; undefined: its machine's. */
  readonly capacity: Partial<WorkerFile['capacity']> | undefined;
  readonly isolation: Isolation;
  /** The data planes' key `public`. Undefined: they have no such listeners. */
  readonly public?: PublicKey | true | undefined;
}

/** Each process has an address of its own, so all of a kind listen on the same port. */
export const PORTS: typeof DEFAULT_PORTS & { readonly admin: number; readonly workerAdmin: number } = {
  ...DEFAULT_PORTS,
  admin: 7400,
  workerAdmin: 7401,
};
export const SANDBOX_PORTS = { from: 20_000, to: 29_999 } as const;
export const STATE_DIR = '/var/lib/baton';
export const TLS_DIR = '/etc/baton/tls';

/** A worker in deploy/ has 4 GiB, and two processors, which are overcommitted four times. */
const IN_CONTAINERS = {
  stateDir: (): string => STATE_DIR,
  capacity: { cpuMillis: 8_000, memoryMiB: 3_072, sandboxes: 256 },
  isolation: 'auto',
  // A container has no right to ports below 1024, so 443 and 80 are mapped to these.
  public: { httpsPort: 8_443, httpPort: 8_000, advertiseHttpsPort: 443, advertiseHttpPort: 80 },
} as const;

/** Loopback is for forwarded ports and health checks, which a worker does not have. */
export function certificateFor(
  directory: string,
  id: string,
  role: Holder['role'],
  hosts: readonly string[],
): Certificate {
  return {
    directory,
    id,
    role,
    hosts: role === 'worker' ? hosts : [...new Set([...hosts, '127.0.0.1', 'localhost'])],
  };
}

export const callerNames = (...hosts: readonly string[]): string[] => [...hosts, `*.${DEFAULT_DOMAIN}`];

export interface SiteSize {
  readonly dataPlanes: number;
  readonly workers: number;
}

const REPLICAS = 3;
/** Of the data planes in deploy/compose.yaml. */
const FIRST_PUBLISHED_PORT = 8_081;
const range = (count: number): number[] => Array.from({ length: count }, (_, i) => i);

/** Service names of deploy/compose.yaml. All data planes have the name `functions` too. */
export function composeSite(cluster: string, size: SiteSize, tls = true): Site {
  const places = (prefix: string, count: number): Place[] =>
    range(count).map((i) => ({ id: `${prefix}${i + 1}`, host: `${prefix}${i + 1}` }));
  const [servers, replicas] = [places('n', REPLICAS), places('r', REPLICAS)];
  const dataPlanes = places('dp', size.dataPlanes).map((place, i) => ({
    ...place,
    url: `${tls ? 'https' : 'http'}://127.0.0.1:${FIRST_PUBLISHED_PORT + i}`,
  }));
  const workers = places('w', size.workers);
  const each = (of: readonly Place[], role: Holder['role'], more: readonly string[] = []): Certificate[] =>
    of.map(({ id, host }) => certificateFor(`tls/${id}`, id, role, [host, ...more]));
  const certificates = [
    ...each(servers, 'nats'),
    ...each(replicas, 'replica'),
    ...each(dataPlanes, 'data-plane', callerNames('functions')),
    ...each(workers, 'worker'),
  ];
  return {
    ...IN_CONTAINERS,
    cluster,
    replicas: replicas.map((place, i) => {
      const server = servers[i] ?? place;
      return { ...place, nats: { ...server, near: server.host } };
    }),
    dataPlanes,
    workers,
    certificates: tls ? certificates : [],
    caller: () => `functions:${PORTS.caller}`,
  };
}

/** The local port of the manual's `kubectl port-forward service/functions`. */
const FORWARDED_PORT = 8_080;

/**
 * Pods of the stateful sets in deploy/kubernetes: ids are the pods' names, hosts their names in the headless
 * services. The pods of a set mount one Secret, so they share a certificate.
 * @param url for callers
 */
export function kubernetesSite(
  cluster: string,
  size: SiteSize,
  tls = true,
  url: string = `${tls ? 'https' : 'http'}://127.0.0.1:${FORWARDED_PORT}`,
): Site {
  const pods = (set: string, count: number): Place[] =>
    range(count).map((i) => ({ id: `${set}-${i}`, host: `${set}-${i}.${set}` }));
  const replicas = pods('control-plane', REPLICAS);
  const dataPlanes = pods('data-plane', size.dataPlanes).map((place) => ({ ...place, url }));
  const workers = pods('worker', size.workers);
  const urlHost = new URL(url).hostname.replaceAll(/[[\]]/g, '');
  const service = (name: string): string[] =>
    ['', '.baton', '.baton.svc', '.baton.svc.cluster.local'].map((domain) => name + domain);
  const shared = (
    unit: Unit,
    role: Holder['role'],
    of: readonly Place[],
    more: readonly string[] = [],
  ): Certificate => certificateFor(`tls/${unit}`, unit, role, [...of.map(({ host }) => host), ...more]);
  const certificates = [
    shared('nats', 'nats', replicas),
    shared('control-plane', 'replica', replicas, service('api')),
    shared('data-plane', 'data-plane', dataPlanes, callerNames(...service('functions'), urlHost)),
    shared('worker', 'worker', workers),
  ];
  return {
    ...IN_CONTAINERS,
    cluster,
    replicas: replicas.map((place) => ({ ...place, nats: { ...place, near: '127.0.0.1' } })),
    dataPlanes,
    workers,
    certificates: tls ? certificates : [],
    // The memory follows the pod's request (deploy/kubernetes/worker.yaml).
    capacity: { cpuMillis: IN_CONTAINERS.capacity.cpuMillis, sandboxes: IN_CONTAINERS.capacity.sandboxes },
    // The service for callers in deploy/kubernetes/data-plane.yaml.
    caller: () => `functions:${tls ? 443 : 80}`,
  };
}
