/** The cluster of `baton dev`. src/bin wires it, like every other process. */
import type { ApiClient } from '../api/client/client.ts';
import type { Sources } from '../config/sources.ts';
import type { Logger } from '../ports/system.ts';
import type { GrantedVolume } from '../ports/sandbox-driver.ts';

export interface DevSandboxes {
  /** The functions that run the command of their key `dev`. */
  readonly devServers: Set<string>;
  /** Starts the function's background processes again, and leaves its server running. */
  restartProcesses(name: string): void;
  runs(name: string): boolean;
  runsIn(directory: string): boolean;
}

export interface DevCluster {
  readonly client: ApiClient;
  /** The gRPC address of its API. */
  readonly server: string;
  readonly token: string;
  readonly url: string;
  /** With the API's token. */
  readonly dashboardUrl: string;
  /** By digest: the directories of programs that run in place. */
  readonly inPlace: Map<string, string>;
  /** By function: the volumes of code that runs from a copy. */
  readonly volumes: Map<string, readonly GrantedVolume[]>;
  readonly sandboxes: DevSandboxes;
  stop(): Promise<void>;
}

export interface DevClusterOptions {
  readonly directory: string;
  /** Port of the data plane; 0: any free one. */
  readonly port: number;
  readonly trustedProxies: readonly string[];
  readonly sources?: Sources;
  /** Replaces the timeout of every function. */
  readonly requestTimeoutMs: number | undefined;
  readonly logger: Logger;
  /** Gets the output of sandboxes, and the work for which a reload waits, after the function's name. */
  readonly onLine: (line: string) => void;
  readonly onFatal: (error: Error) => void;
}

export type StartDevCluster = (options: DevClusterOptions) => Promise<DevCluster>;
