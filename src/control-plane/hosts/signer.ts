/**
 * Signs the certificates of hosts for sync.ts, one host at a time. All hosts ask at once when the cluster's
 * certificate authority changes, and signing for all of them together would stop the replica for seconds.
 */
import type { Host, HostsCluster } from '../../core/model/cluster/host.ts';
import { within } from '../../lib/waiting.ts';
import type { HostCertificates } from '../../ports/host-crypto.ts';
import type { Clock } from '../../ports/system.ts';
import type { Vault } from './vault.ts';

/**
 * How long one call waits for its certificates. It is below the time in which the calling host expects a
 * reply.
 */
const REPLY_MS = 1_000;
/** Certificates that no call has fetched are dropped after this time. */
const KEEP_MS = 10_000;

export class Signer {
  readonly #vault: Vault;
  readonly #clock: Clock;
  /** The certificates that are being signed or wait to be fetched, by issuer, host and addresses. */
  readonly #ordered = new Map<string, Promise<HostCertificates>>();
  #last: Promise<unknown> = Promise.resolve();

  constructor(vault: Vault, clock: Clock) {
    this.#vault = vault;
    this.#clock = clock;
  }

  /** Returns the host's certificates, or undefined if they are not ready yet. A later call then gets them. */
  async certificatesOf(cluster: HostsCluster, host: Host): Promise<HostCertificates | undefined> {
    const key = `${cluster.authorities.issuer.fingerprint} ${host.number} ${host.address} ${host.publicAddress}`;
    const signed = this.#ordered.get(key) ?? this.#order(key, cluster, host);
    const certificates = await within(this.#clock, REPLY_MS, signed);
    if (certificates !== undefined) this.#ordered.delete(key);
    return certificates;
  }

  #order(key: string, cluster: HostsCluster, host: Host): Promise<HostCertificates> {
    const { address, publicAddress, number, keys } = host;
    const vault = this.#vault;
    const publicKeys = {
      nats: keys.nats?.pem ?? '',
      controlPlane: keys.controlPlane?.pem ?? '',
      dataPlane: keys.dataPlane.pem,
      worker: keys.worker.pem,
    };
    const signed = this.#last.then(() =>
      vault.crypto.certifyHost(
        vault.issuer(cluster),
        { address, publicAddress, number, publicKeys },
        this.#clock.wall(),
      ),
    );
    const drop = (): void => {
      if (this.#ordered.get(key) === signed) this.#ordered.delete(key);
    };
    this.#last = signed.then(() => this.#clock.after(KEEP_MS, drop), drop);
    this.#ordered.set(key, signed);
    return signed;
  }
}
