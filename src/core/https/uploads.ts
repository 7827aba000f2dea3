/**
 * The rules for certificates that users upload with `baton cert set`: which earlier uploads one replaces, and
 * which names an API token with a prefix may use. The leader applies them (control-plane/https/https.ts).
 *
 * A token with a prefix may manage only the functions whose names begin with it. A route leads a host name to
 * a function.
 */
import type { ReadonlyTables } from '../metadata/tables.ts';
import { wildcardOf } from '../model/functions/host-route.ts';
import type { Certificate } from '../model/cluster/https.ts';
import { reaches } from '../model/cluster/token.ts';

type Tables = Pick<ReadonlyTables, 'https' | 'functions'>;

/**
 * Returns the uploaded certificates that a new upload replaces: those that have no name which the new one
 * lacks.
 */
export function replacedBy({ https }: Pick<Tables, 'https'>, names: readonly string[]): Certificate[] {
  const covered = new Set(names);
  const candidates = new Set(names.flatMap((name) => https.certificates.named(name)));
  return [...candidates].filter((one) => one.isUploaded && one.names.every((name) => covered.has(name)));
}

/**
 * Returns the first name for which a token with this prefix may not change certificates, or undefined if
 * there is none. That is a name which a function or an upload outside the prefix uses. As for routes, a
 * wildcard and the hosts that it covers count as one host.
 * @param domains the domains of the data planes, whose hosts belong to all functions
 */
export function closedName(
  { https, functions }: Tables,
  names: readonly string[],
  prefix: string,
  domains: readonly string[],
): string | undefined {
  if (prefix === '') return undefined;
  const foreign = https.certificates
    .all()
    .filter((one) => one.isUploaded && !reaches({ prefix }, one.prefix));
  const taken = new Set([...domains, ...foreign.flatMap((one) => one.names)]);
  const covered = new Set([...taken].map(wildcardOf));
  return names.find(
    (name) =>
      functions.isHostClosed(name, prefix) ||
      domains.some((domain) => name.endsWith(`.${domain}`)) ||
      taken.has(name) ||
      taken.has(wildcardOf(name) ?? name) ||
      covered.has(name),
  );
}
