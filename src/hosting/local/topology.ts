/** The processes of a new local cluster: they are kept in cluster.json. */
import { randomBytes, randomInt } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { CLUSTER_FILE, loadLocalCluster, type LocalCluster } from '../../config/cluster.ts';
import type { Sources } from '../../config/sources.ts';
import type { Isolation } from '../../config/worker.ts';
import { BatonError } from '../../lib/errors.ts';
import { clusterId, dataPlaneId, replicaId, workerId } from '../../lib/ids.ts';
import { writeAtomically } from '../../os/atomic-file.ts';
import type { HostAccessChange } from './host-access.ts';
import { LOCK_FILE } from '../lock.ts';
import { canTakeUsualPort, freePorts, USUAL_PORT } from '../ports.ts';
import { QUEUE_FILE } from './queue-file.ts';

/** Undefined keys stay as they are. */
export interface Size {
  readonly replicas?: number | undefined;
  readonly dataPlanes?: number | undefined;
  readonly workers?: number | undefined;
}

export interface TopologyOptions extends HostAccessChange {
  /** For an existing cluster, which ignores the counts below. */
  readonly resize?: Size;
  readonly replicas: number;
  readonly dataPlanes: number;
  readonly workers: number;
  /** Simulated workers in each worker process; undefined: a process is one worker. */
  readonly fleet: number | undefined;
  readonly nats: number;
  readonly driver: 'process' | 'simulated';
  /** Undefined: the workers' default. */
  readonly isolation: Isolation | undefined;
  readonly tls: boolean;
  readonly startMs: number;
  /** Ports from here on, one after the other; undefined: any free ones. */
  readonly basePort: number | undefined;
  /** Without `basePort`, the first data plane gets port 8080 if it is free. */
  readonly prefersUsualPort?: boolean;
  /** To add to queue.yaml. */
  readonly sources?: Sources | undefined;
}

export const topologyDefaults: TopologyOptions = {
  replicas: 3,
  dataPlanes: 2,
  workers: 2,
  fleet: undefined,
  nats: 1,
  driver: 'process',
  isolation: undefined,
  tls: false,
  startMs: 10,
  basePort: undefined,
};

const HOST = '127.0.0.1';
export const PROGRAM_PORTS: { readonly from: number; readonly to: number } = { from: 20_000, to: 29_999 };

/** @throws BatonError `invalid-argument` that names the flag */
export function checkTopology(options: TopologyOptions): void {
  const demand = (isRight: boolean, flag: string, allowed: string): void => {
    if (isRight) return;
    throw new BatonError('invalid-argument', `--${flag}: invalid value`, {
      fields: { path: `--${flag}` },
      hint: `use ${allowed}`,
    });
  };
  demand([1, 3, 5].includes(options.replicas), 'replicas', '1, 3 or 5');
  demand([1, 3, 5].includes(options.nats), 'nats', '1, 3 or 5');
  demand(within(options.dataPlanes, 1, 16), 'data-planes', '1 to 16');
  demand(within(options.workers, 0, 64), 'workers', '0 to 64');
  demand(within(options.startMs, 0, 600_000), 'start-ms', '0 to 600000');
  const { basePort, driver, isolation } = options;
  demand(driver === 'process' || isolation !== 'jail', 'isolation', 'none: simulated sandboxes run no code');
  demand(basePort === undefined || within(basePort, 1_024, 65_000), 'base-port', '1024 to 65000');
}

function within(value: number, low: number, high: number): boolean {
  return Number.isInteger(value) && value >= low && value <= high;
}

const ids = (prefix: string, count: number): string[] =>
  Array.from({ length: count }, (_, i) => `${prefix}${i + 1}`);
export const secret = (): string => randomBytes(24).toString('hex');

export async function makeTopology(options: TopologyOptions): Promise<LocalCluster> {
  checkTopology(options);
  const { nats, replicas, dataPlanes, workers, fleet, driver, isolation, startMs } = options;
  const count = 2 * (nats + replicas + dataPlanes);
  const ports =
    options.basePort === undefined ? await freePorts(HOST, count) : consecutive(options.basePort, count);
  const isWanted = options.prefersUsualPort === true && options.basePort === undefined;
  if (isWanted && (await canTakeUsualPort(HOST))) ports[2 * (nats + replicas)] = USUAL_PORT;
  const port = (): number => ports.shift() ?? 0;
  const share = Math.floor((PROGRAM_PORTS.to - PROGRAM_PORTS.from + 1) / Math.max(1, workers));
  const users = [
    'system',
    'route',
    ...ids('replica-r', replicas),
    ...ids('data-plane-dp', dataPlanes),
    ...ids('worker-w', workers),
  ];
  return {
    version: 1,
    cluster: clusterId(`local-${randomInt(36 ** 5, 36 ** 6).toString(36)}`),
    host: HOST,
    nats: ids('n', nats).map((id) => ({ id, port: port(), routePort: port() })),
    replicas: ids('r', replicas).map((id) => ({ id: replicaId(id), grpc: port(), http: port() })),
    dataPlanes: ids('dp', dataPlanes).map((id) => ({ id: dataPlaneId(id), caller: port(), peer: port() })),
    workers: ids('w', workers).map((id, i) => ({
      id: workerId(id),
      ports: { from: PROGRAM_PORTS.from + i * share, to: PROGRAM_PORTS.from + (i + 1) * share - 1 },
      fleet,
    })),
    runtime: driver,
    isolation,
    tls: options.tls || undefined,
    startMs,
    tokens: { api: secret(), replica: secret(), worker: secret(), dataPlane: secret() },
    passwords: Object.fromEntries(users.map((user) => [user, secret()])),
  };
}

/** Processes report a taken port when they start. */
function consecutive(from: number, count: number): number[] {
  return Array.from({ length: count }, (_, i) => from + i);
}

export function hasCluster(directory: string): boolean {
  return existsSync(join(directory, CLUSTER_FILE));
}

/** The files of a new cluster hold passwords. In a directory with other files, those would be hidden too. */
export function hideFromGit(directory: string): void {
  mkdirSync(directory, { recursive: true });
  if (readdirSync(directory).every((name) => name === LOCK_FILE || name === QUEUE_FILE))
    writeFileSync(join(directory, '.gitignore'), '*\n');
}

/** Complete or not at all; it holds secrets. */
export function writeTopology(directory: string, cluster: LocalCluster): void {
  writeAtomically(join(directory, CLUSTER_FILE), `${JSON.stringify(cluster, null, 2)}\n`, { mode: 0o600 });
}

/** @throws BatonError `not-found` with a hint how to start one */
export function openCluster(directory: string): LocalCluster {
  if (hasCluster(directory)) return loadLocalCluster(directory);
  throw new BatonError('not-found', `no cluster in ${directory}`, { hint: `start one: baton up` });
}
