/**
 * The agent's files: the host's identity, the cluster's last reply, and the agent's status. Adjacent releases
 * read each other's.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { HostCertificates, HostConfig, InitHostsRequest } from '../../api/client/client.ts';
import { BatonError } from '../../lib/errors.ts';
import { withLock } from '../../os/lock.ts';
import { commandLock, LOCK_FILE } from '../lock.ts';
import { jsonText, makePrivateDirectory, readJson, remove, writePrivate } from './files.ts';
import { hostCommand, type HostPaths } from './paths.ts';

export interface Account {
  readonly uid: number;
  readonly gid: number;
}

/** Written before anything else, and removed last. Only the holder of the lock changes it. */
export interface HostRecord {
  /**
   * `preparing`: the agent must not run yet. `leaving`: the cluster has released the host, and its files are
   * being removed.
   */
  readonly stage: 'preparing' | 'member' | 'leaving';
  readonly origin: 'init' | 'join';
  readonly usesSystemd: boolean;
  readonly isolation: 'jail' | 'none';
  readonly isReplica: boolean;
  /** It had static files, and so has data from before this record. */
  readonly isAdopted?: boolean;
  /**
   * It serves ports 443 and 80 unless its settings differ. Absent: it was adopted, or set up without root or
   * by release 0.3.
   */
  readonly isPublic?: boolean;
  /**
   * Callers and the command line reach it over IPv4 and IPv6. Absent: it was adopted, or set up before
   * release 0.9.
   */
  readonly isDualStack?: boolean;
  /** Absent: one. */
  readonly dataPlanes?: number;
  /** The number that `init` or `join` changes to, once the host serves. */
  readonly plannedDataPlanes?: number;
  readonly address: string;
  /**
   * Where callers and operators reach it: `--public-address`, or the address that `init` was given, if NAT
   * maps it to `address`.
   */
  readonly publicAddress?: string | undefined;
  readonly listenHost: string;
  readonly secret: string;
  /** Until the first reply: the replica hosts, and the authority as PEM. */
  readonly replicas: readonly string[];
  readonly authority: string;
  /** The user `baton`, with systemd. */
  readonly account?: Account;
  readonly hasMadeUser?: boolean;
  /** The links named `baton` that lead to the installation. */
  readonly commands?: readonly string[];
  /** So that a repeated `init` prints the same one. */
  readonly operatorToken?: string;
}

/** The cluster's last reply. */
export interface Received {
  readonly config?: HostConfig | undefined;
  readonly certificates?: HostCertificates | undefined;
}

export interface AgentStatus {
  /** Differs for each start of the agent. */
  readonly run: string;
  /** The directory of its code. */
  readonly release: string;
  /** Its last configuration is in effect. */
  readonly isApplied: boolean;
  /** As the cluster last reported it to this run of the agent, or `removed`. */
  readonly state: string;
  readonly waitsFor: string;
  /** The failure of its last attempt to apply a configuration or to reach the cluster. */
  readonly problem: string;
}

class AgentFile<T> {
  readonly #name: string;

  constructor(name: string) {
    this.#name = name;
  }

  read(paths: HostPaths): T | undefined {
    return readJson(join(paths.agent, this.#name)) as T | undefined;
  }

  write(paths: HostPaths, value: T): T {
    writePrivate(join(paths.agent, this.#name), jsonText(value));
    return value;
  }

  remove(paths: HostPaths): void {
    remove(join(paths.agent, this.#name));
  }
}

export const recordFile: AgentFile<HostRecord> = new AgentFile('host.json');
export const receivedFile: AgentFile<Received> = new AgentFile('received.json');
export const statusFile: AgentFile<AgentStatus> = new AgentFile('status.json');
/** Exists until the cluster has its table of hosts. */
export const foundingFile: AgentFile<InitHostsRequest> = new AgentFile('founding.json');
/** The `host:port` of the sockets on which the data planes last listened. */
export const servedFile: AgentFile<readonly string[]> = new AgentFile('served.json');
/** The operator's settings that the processes were last started with. */
export const acceptedSettingsFile: AgentFile<Readonly<Record<string, object>>> = new AgentFile(
  'settings.json',
);
/** Settings with which a process did not start, and those that stay in effect instead. */
export const failedSettingsFile: AgentFile<
  Readonly<Record<'failed' | 'previous', Readonly<Record<string, object>>>>
> = new AgentFile('failed-settings.json');

export function updateRecord(paths: HostPaths, change: Partial<HostRecord>): HostRecord {
  const record = recordFile.read(paths);
  if (record === undefined) throw notAHost(paths);
  return recordFile.write(paths, { ...record, ...change });
}

function notAHost(paths: HostPaths): BatonError {
  return new BatonError('not-found', `${paths.dir ?? 'this machine'} is not a host of a cluster`, {
    hint: 'run baton host init or baton host join, or select a host’s directory with --dir',
  });
}

/** @throws BatonError if the host was removed, or if its `leave` was interrupted */
export function demandNotRemoved(paths: HostPaths, record: HostRecord): void {
  if (record.stage !== 'leaving' && statusFile.read(paths)?.state !== 'removed') return;
  throw new BatonError('conflict', `${record.address} was removed from its cluster`, {
    hint: `run ${hostCommand(paths, 'leave')} to delete its files; then it can join again`,
  });
}

/** @throws BatonError unless `init` or `join` has made this a member */
export function memberRecord(paths: HostPaths): HostRecord {
  const record = recordFile.read(paths);
  if (record === undefined) throw notAHost(paths);
  demandNotRemoved(paths, record);
  if (record.stage === 'member') return record;
  throw new BatonError('conflict', `baton host ${record.origin} was interrupted on this host`, {
    hint: `repeat it, or run ${hostCommand(paths, 'leave')}`,
  });
}

export const isLocked = ({ agent }: HostPaths): boolean => existsSync(join(agent, LOCK_FILE));

/** One command at a time changes a host. */
export async function withHostLock<T>(paths: HostPaths, work: () => Promise<T>): Promise<T> {
  makePrivateDirectory(paths.agent);
  const refusal = (pid: number): BatonError =>
    new BatonError('conflict', `process ${pid} is changing this host`, {
      hint: 'wait for that baton host command to finish',
    });
  return withLock(commandLock(join(paths.agent, LOCK_FILE), refusal), work);
}
