/** The places of a host's files. Releases of different versions share them, so they never change. */
import { join, resolve } from 'node:path';
import { DEFAULT_KEY_FILE } from '../../config/key-file.ts';
import { limits } from '../../lib/limits.ts';
import { shellQuoted } from '../../lib/text.ts';
import { pauseFileOf } from '../../os/agent-ports.ts';
import type { Unit } from '../deployment/site.ts';

export interface HostPaths {
  /** The value of `--dir`, absolute; undefined: the system's directories. */
  readonly dir: string | undefined;
  /** The files that the processes read, and the operator's settings. */
  readonly config: string;
  /** A directory for each process, and the agent's. */
  readonly state: string;
  /** Only root may read it. */
  readonly agent: string;
  readonly installation: string;
  /** A link to the release in use. */
  readonly current: string;
  readonly units: string;
  /** Exempts the units from needrestart. */
  readonly needrestart: string;
  /** The `baton` on everybody's PATH; undefined with `--dir`. */
  readonly command: string | undefined;
  /** The units' compiled code; undefined with `--dir`. */
  readonly cache: string | undefined;
}

/** @param root for tests */
export function systemPaths(root = '/'): HostPaths {
  return {
    ...pathsOf(join(root, 'etc/baton'), join(root, 'var/lib/baton'), join(root, 'opt/baton')),
    dir: undefined,
    units: join(root, 'etc/systemd/system'),
    needrestart: join(root, 'etc/needrestart/conf.d/baton.conf'),
    command: join(root, 'usr/local/bin/baton'),
    cache: join(root, 'var/cache/baton'),
  };
}

export function hostPaths(given: string | undefined): HostPaths {
  if (given === undefined) return systemPaths();
  const dir = resolve(given);
  return {
    ...pathsOf(join(dir, 'etc'), join(dir, 'state'), join(dir, 'opt')),
    dir,
    units: join(dir, 'units'),
    needrestart: join(dir, 'needrestart/conf.d/baton.conf'),
    command: undefined,
    cache: undefined,
  };
}

function pathsOf(
  config: string,
  state: string,
  installation: string,
): Omit<HostPaths, 'dir' | 'units' | 'needrestart' | 'command' | 'cache'> {
  return { config, state, installation, agent: join(state, 'host'), current: join(installation, 'current') };
}

export type DataPlaneService = 'data-plane' | `data-plane-${number}`;
/** A process with a configuration file. */
export type HostProcess = Unit | DataPlaneService;

/** @param position 1 for the first */
export const dataPlaneAt = (position: number): DataPlaneService =>
  position === 1 ? 'data-plane' : `data-plane-${position}`;

/** All that a host can have. */
export const DATA_PLANES: readonly DataPlaneService[] = Array.from(
  { length: limits.dataPlanesPerHost },
  (_, i) => dataPlaneAt(i + 1),
);

export const isDataPlane = (name: string): name is DataPlaneService => name.startsWith('data-plane');

/** The role of a process. */
export const unitOf = (name: HostProcess): Unit => (isDataPlane(name) ? 'data-plane' : name);

/** In the order in which they start. */
export const UNITS: readonly Unit[] = ['nats', 'control-plane', 'data-plane', 'worker'];
/** The data plane's last requests need the worker's sandboxes, and all need NATS. */
export const STOP_ORDER: readonly HostProcess[] = [...DATA_PLANES, 'worker', 'control-plane', 'nats'];

export const unitsOf = (isReplica: boolean): readonly Unit[] =>
  isReplica ? UNITS : ['data-plane', 'worker'];

/** Its units, with each of its data planes. */
export function processesOf(host: {
  readonly isReplica: boolean;
  readonly dataPlanes?: number;
}): HostProcess[] {
  return unitsOf(host.isReplica).flatMap<HostProcess>((unit) =>
    unit === 'data-plane' ? DATA_PLANES.slice(0, host.dataPlanes ?? 1) : unit,
  );
}

export const configFile = ({ config }: HostPaths, unit: HostProcess): string =>
  join(config, unit === 'nats' ? 'nats.conf' : `${unit}.yaml`);

export const tlsDirectory = ({ config }: HostPaths, unit: Unit): string => join(config, 'tls', unit);

export const stateDirectory = ({ state }: HostPaths, unit: HostProcess): string => join(state, unit);

export const settingsFile = ({ config }: HostPaths): string => join(config, 'settings.yaml');
export const contextFile = ({ config }: HostPaths): string => join(config, 'context.yaml');
export const peersFile = ({ config }: HostPaths): string => join(config, 'tls/peers');
export const secretsKeyFile = ({ config }: HostPaths): string => join(config, DEFAULT_KEY_FILE);
export const clusterKeyFile = ({ config }: HostPaths): string => join(config, 'keys/cluster.key');

/** Leads to port-keeper.ts. The data planes cannot enter the agent's directory. */
export const keeperSocket = ({ state }: HostPaths): string => join(state, 'ports.sock');

/** Exists from the kill of a hung agent until the next one has started. baton-host.service names it too. */
export const hungFile = ({ agent }: HostPaths): string => join(agent, 'hung');

/** Has the log and the pid of each process, without systemd. */
export const logsDirectory = ({ state }: HostPaths): string => join(state, 'processes');

/** The agent's files outside its own directory, and the processes' state. */
export function filesOfHost(paths: HostPaths): string[] {
  return [
    ...UNITS.flatMap((unit) =>
      [configFile, tlsDirectory, stateDirectory].map((pathOf) => pathOf(paths, unit)),
    ),
    ...[contextFile, peersFile, secretsKeyFile, clusterKeyFile, logsDirectory].map((pathOf) => pathOf(paths)),
    ...DATA_PLANES.slice(1).flatMap((name) => [configFile(paths, name), stateDirectory(paths, name)]),
    keeperSocket(paths),
    pauseFileOf(keeperSocket(paths)),
    `${contextFile(paths)}.lock`,
  ];
}

/** One word for a shell. */
export const shellWord = (word: string): string => (/^[\w./:@%+=-]+$/.test(word) ? word : shellQuoted(word));

/** For hints: a `baton host` command for this host. */
export const hostCommand = ({ dir }: HostPaths, words: string): string =>
  `baton host ${words}${dir === undefined ? '' : ` --dir ${shellWord(dir)}`}`;
