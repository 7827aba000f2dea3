/**
 * The processes of a stage. Replicas may join and leave, from a stock of spares that is fixed at the start.
 */
import { join } from 'node:path';
import { clientIdentity, renewCertificates } from '../src/hosting/local/certificates.ts';
import { membersOf, type Member } from '../src/hosting/local/members.ts';
import { unusedPorts } from '../src/hosting/local/resize/processes.ts';
import { withReplica } from '../src/hosting/local/resize/sizes.ts';
import { writeTopology } from '../src/hosting/local/topology.ts';
import { ApiClient } from '../src/api/client/client.ts';
import type { LocalCluster } from '../src/config/cluster.ts';
import { replicaId } from '../src/lib/ids.ts';

export interface StageReplica {
  readonly id: string;
  readonly directory: string;
  /** Raft's log and the artifacts. */
  readonly dataDirectory: string;
  readonly grpc: string;
  readonly http: string;
  readonly client: ApiClient;
}

/** Call this after the bootstrap, so that the spares are not among the first members. */
export async function addSpares(
  directory: string,
  first: LocalCluster,
  count: number,
): Promise<LocalCluster> {
  let cluster = first;
  for (let i = 0; i < count; i++) {
    const [grpc = 0, http = 0] = await unusedPorts(directory, cluster, 2);
    cluster = withReplica(cluster, { id: replicaId(`r${cluster.replicas.length + 1}`), grpc, http });
  }
  await renewCertificates(directory, cluster);
  writeTopology(directory, cluster);
  return cluster;
}

export class Roster {
  /** With spares and dismissed replicas. */
  readonly everyone: readonly Member[];
  readonly #replicas: readonly StageReplica[];
  readonly #spares: StageReplica[];
  readonly #absent: Set<string>;

  /** @param timeoutMs of each replica's client */
  constructor(directory: string, cluster: LocalCluster, spares: number, timeoutMs: number) {
    const { host, tokens } = cluster;
    const identity = clientIdentity(directory, cluster);
    this.everyone = membersOf(directory, cluster);
    this.#replicas = cluster.replicas.map(({ id, ...ports }) => {
      const [grpc, http] = [`${host}:${ports.grpc}`, `${host}:${ports.http}`];
      const client = new ApiClient({ servers: [grpc], token: tokens.api, timeoutMs, identity });
      return {
        id,
        directory: join(directory, id),
        dataDirectory: join(directory, id, 'data'),
        grpc,
        http,
        client,
      };
    });
    this.#spares = this.#replicas.slice(this.#replicas.length - spares);
    this.#absent = new Set(this.#spares.map(({ id }) => id));
  }

  get replicas(): readonly StageReplica[] {
    return this.#present(this.#replicas);
  }

  /** The cluster without spares and dismissed replicas. */
  narrow(cluster: LocalCluster): LocalCluster {
    return { ...cluster, replicas: this.#present(cluster.replicas) };
  }

  /** The next spare takes part from now on. It neither runs nor is a member yet. Undefined: none is left. */
  enlist(): StageReplica | undefined {
    const spare = this.#spares.shift();
    if (spare !== undefined) this.#absent.delete(spare.id);
    return spare;
  }

  dismiss(id: string): void {
    this.#absent.add(id);
  }

  close(): void {
    for (const { client } of this.#replicas) client.close();
  }

  #present<T extends { readonly id: string }>(all: readonly T[]): T[] {
    return all.filter(({ id }) => !this.#absent.has(id));
  }
}
