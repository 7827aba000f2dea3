/** The cluster of `baton dev`. src/bin wires it, like every other process. */
import type { ApiClient } from '../api/client/client.ts';
import type { Sources } from '../config/sources.ts';
import type { Logger } from '../ports/system.ts';
import type { GrantedVolume } from '../ports/sandbox-driver.ts';

export interface DevCluster {
  readonly client: ApiClient;
  readonly url: string;
  /** With the API's token. */
  readonly dashboardUrl: string;
  /** By digest: the directories of programs that run in place. */
  readonly inPlace: Map<string, string>;
  /** By function: the volumes of code that runs from a copy. */
  readonly volumes: Map<string, readonly GrantedVolume[]>;
  stop(): Promise<void>;
}

export interface DevClusterOptions {
  readonly directory: string;
  /** Port of the data plane; 0: any free one. */
  readonly port: number;
  readonly trustedProxies: readonly string[];
  readonly sources?: Sources;
  readonly logger: Logger;
  readonly onFatal: (error: Error) => void;
}

export type StartDevCluster = (options: DevClusterOptions) => Promise<DevCluster>;
