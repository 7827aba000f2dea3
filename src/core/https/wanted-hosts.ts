/** The hosts that need a certificate: an index over the routes, tags and previews of all functions. */
import type { FunctionName, FunctionUid } from '../../lib/ids.ts';
import { joinAddress } from '../model/address.ts';
import type { FunctionRecord } from '../model/function.ts';
import { splitRoute } from '../model/host-route.ts';

export interface WantedHost {
  /** A host or a wildcard. */
  readonly host: string;
  readonly functions: readonly FunctionName[];
  /** Only tags and previews use it. */
  readonly isTag: boolean;
}

type Named = Pick<FunctionRecord, 'name' | 'tags' | 'settings'>;

/** No authority certifies names under `localhost` (RFC 6761, section 6.3). */
const isLocal = (host: string): boolean => `.${host}`.endsWith('.localhost');

export class WantedHosts {
  /** Of the data planes. */
  readonly domains: readonly string[];
  readonly #byFunction = new Map<FunctionUid, readonly WantedHost[]>();
  readonly #byHost = new Map<string, WantedHost>();
  /** By host: its use by each function. */
  readonly #uses = new Map<string, Map<FunctionUid, WantedHost>>();

  constructor(domains: readonly string[], records: readonly (Named & Pick<FunctionRecord, 'uid'>)[]) {
    this.domains = domains;
    for (const record of records) this.put(record.uid, record);
  }

  /** The oldest first. */
  all(): Iterable<WantedHost> {
    return this.#byHost.values();
  }

  get(host: string): WantedHost | undefined {
    return this.#byHost.get(host);
  }

  of(uid: FunctionUid): readonly WantedHost[] {
    return (this.#byFunction.get(uid) ?? []).flatMap(({ host }) => this.get(host) ?? []);
  }

  /** @param record undefined: the function was deleted */
  put(uid: FunctionUid, record: Named | undefined): void {
    const before = this.#byFunction.get(uid) ?? [];
    const after = record === undefined ? [] : this.#hostsOf(record);
    for (const { host } of before) this.#uses.get(host)?.delete(uid);
    for (const one of after)
      this.#uses.set(
        one.host,
        (this.#uses.get(one.host) ?? new Map<FunctionUid, WantedHost>()).set(uid, one),
      );
    for (const { host } of [...before, ...after]) this.#merge(host);
    if (after.length === 0) this.#byFunction.delete(uid);
    else this.#byFunction.set(uid, after);
  }

  #merge(host: string): void {
    const uses = [...(this.#uses.get(host)?.values() ?? [])];
    if (uses.length === 0) {
      this.#uses.delete(host);
      this.#byHost.delete(host);
      return;
    }
    const functions = uses.flatMap((use) => use.functions);
    this.#byHost.set(host, { host, functions, isTag: uses.every(({ isTag }) => isTag) });
  }

  #hostsOf({ name, tags, settings }: Named): WantedHost[] {
    const routed = (settings?.routes ?? [])
      .map(splitRoute)
      .flatMap(({ host, isHttp }) => (isHttp ? [] : [host]));
    const addresses = [
      ...(settings?.preview ? [name] : []),
      ...tags.map((tag) => joinAddress(name, tag.name)),
    ];
    // Authorities publish the names that they certify, and an internal function is hidden.
    const tagged = settings?.access === 'internal' ? [] : addresses;
    return [
      ...[...new Set(routed)].map((host) => ({ host, isTag: settings?.preview !== undefined })),
      ...this.domains.flatMap((domain) => tagged.map((one) => ({ host: `${one}.${domain}`, isTag: true }))),
    ].flatMap((one) => (isLocal(one.host) ? [] : [{ functions: [name], ...one }]));
  }
}
