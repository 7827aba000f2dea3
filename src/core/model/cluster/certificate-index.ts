/**
 * An index of the certificates for callers, by the names that they cover. Replicas and data planes both use
 * it, so they choose the same certificate for a host.
 */
import { wildcardOf } from '../functions/host-route.ts';
import type { Selectable } from './https.ts';

export class CertificateIndex<One extends Selectable> {
  readonly #byFingerprint = new Map<string, One>();
  readonly #byName = new Map<string, readonly One[]>();

  get size(): number {
    return this.#byFingerprint.size;
  }

  get(fingerprint: string): One | undefined {
    return this.#byFingerprint.get(fingerprint);
  }

  all(): One[] {
    return [...this.#byFingerprint.values()];
  }

  /** Returns the certificates that list this host or wildcard itself. */
  named(name: string): readonly One[] {
    return this.#byName.get(name) ?? [];
  }

  /** Returns the certificates that list this host or its wildcard. */
  covering(host: string): One[] {
    return [...this.named(host), ...this.named(wildcardOf(host) ?? '')];
  }

  add(certificate: One): void {
    this.remove(certificate.fingerprint);
    this.#byFingerprint.set(certificate.fingerprint, certificate);
    for (const name of certificate.names) this.#byName.set(name, [...this.named(name), certificate]);
  }

  remove(fingerprint: string): void {
    const certificate = this.get(fingerprint);
    this.#byFingerprint.delete(fingerprint);
    for (const name of certificate?.names ?? []) {
      const others = this.named(name).filter((one) => one !== certificate);
      if (others.length === 0) this.#byName.delete(name);
      else this.#byName.set(name, others);
    }
  }

  /**
   * Chooses the certificate for a host. It prefers an unexpired one, then an uploaded one, then one for the
   * exact host, then the later expiry.
   */
  find(host: string, wallMs: number): One | undefined {
    const exact = this.named(host);
    const rank = (one: One): number =>
      4 * Number(one.notAfterMs > wallMs) + 2 * Number(one.isUploaded) + Number(exact.includes(one));
    return this.covering(host).sort(
      (a, b) => rank(b) - rank(a) || b.notAfterMs - a.notAfterMs || (a.fingerprint < b.fingerprint ? -1 : 1),
    )[0];
  }
}
