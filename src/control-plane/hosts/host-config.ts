/**
 * Builds the configuration that sync.ts sends to a host's agent, the program that runs the host's processes.
 * It has the addresses, keys and passwords that those need. A host without a replica receives only the
 * secrets of its own data planes and worker.
 */
import { layoutOf, unitsOf, type Layout } from '../../core/hosts/layout.ts';
import type { HostsView } from '../../core/metadata/host-table.ts';
import type { Host, HostsCluster } from '../../core/model/cluster/host.ts';
import type * as api from '../../wire/gen/baton/api/v1/api.ts';
import type { Vault } from './vault.ts';

const placeOf = ({ address, number }: Host): api.HostPlace => ({ address, number });

export class HostConfigs {
  readonly #name: string;
  readonly #vault: Vault;
  /**
   * The layout of the cluster (its hosts with their addresses and keys) at one version of the replicated
   * table of hosts. It is the same for all hosts, so it is computed once.
   */
  #cached: { readonly version: number; readonly layout: Layout } | undefined;

  /** @param name the name of the cluster */
  constructor(name: string, vault: Vault) {
    this.#name = name;
    this.#vault = vault;
  }

  configOf(table: HostsView, cluster: HostsCluster, host: Host, version: string): api.HostConfig {
    if (this.#cached?.version !== table.sharedVersion)
      this.#cached = { version: table.sharedVersion, layout: layoutOf(table) };
    const { layout } = this.#cached;
    const { issuer, other } = cluster.authorities;
    const { tokens, secretsKeys, systemPassword, routePassword } = this.#vault.credentials(cluster);
    const config = {
      version,
      cluster: this.#name,
      address: host.address,
      publicAddress: host.publicAddress,
      hostAddresses: layout.admitted.map(({ address }) => address),
      number: host.number,
      run: unitsOf(host),
      authorities: issuer.cert + (other?.cert ?? ''),
      peers: layout.clientKeys,
      replicas: layout.servingReplicas.map(placeOf),
      passwords: this.#vault.passwords(host),
      tokens: host.isReplica ? tokens : { ...tokens, api: '', replica: '' },
    };
    if (!host.isReplica) return config;
    const replica = {
      clusterKey: this.#vault.crypto.clusterKey,
      secretsKeys,
      systemPassword,
      routePassword,
      routes: layout.natsHosts.filter(({ number }) => number !== host.number).map(placeOf),
      routeKeys: layout.routeKeys,
      clientKeys: layout.clientKeys,
      users: layout.admitted.map((one) => ({
        number: one.number,
        passwords: this.#vault.passwords(one),
        dataPlanes: one.dataPlanes,
      })),
      issuer: this.#vault.issuer(cluster),
    };
    return { replica, ...config };
  }
}
