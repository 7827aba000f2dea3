/** Connects with a saved context, and keeps its servers and authority current. */
import type { ApiClient, Cluster } from '../../api/client/client.ts';
import { isLoopback, splitHostPort } from '../../config/common.ts';
import { updateContexts, type SavedContext } from '../../config/contexts.ts';
import { BatonError, isBatonError } from '../../lib/errors.ts';
import { hostAndPort } from '../../lib/host-port.ts';
import { certificatesIn, filesIn } from '../../tls/files.ts';
import { Identity } from '../../tls/identity.ts';
import { Trust, type ClientTls } from '../../tls/trust.ts';

/** Undefined: the cluster has no TLS. */
export function tlsOf({
  certs,
  authority,
}: Pick<SavedContext, 'certs' | 'authority'>): ClientTls | undefined {
  if (certs !== undefined) return new Identity(filesIn(certs));
  return authority === undefined ? undefined : new Trust(authority);
}

export const isOnLoopback = (server: string): boolean => isLoopback(hostAndPort(server).host);

/**
 * The context with the cluster's replicas and authorities.
 * @param responding the server that the next command tries first
 */
export function updated(
  saved: SavedContext,
  cluster: Omit<Cluster, 'hasLeader'>,
  responding: string,
): SavedContext {
  const hasTls = (saved.authority ?? saved.certs) !== undefined;
  // Without TLS nothing verifies a server, so the token must not leave loopback, or reach this machine's own
  // ports instead of the cluster.
  const replicas = cluster.servers.filter(
    (server) =>
      splitHostPort(server) !== undefined && (hasTls || isOnLoopback(server) === isOnLoopback(responding)),
  );
  const all = new Set([...(saved.address === undefined ? [] : [saved.address]), ...replicas]);
  const servers =
    all.size === 0 ? saved.servers : [...new Set([...(all.has(responding) ? [responding] : []), ...all])];
  const isReplaced = saved.authority !== undefined && certificatesIn(cluster.authorities).length > 0;
  return { ...saved, servers, ...(isReplaced && { authority: cluster.authorities }) };
}

/** Writes the user's file only if something has changed. */
export async function refresh(saved: SavedContext, cluster: Cluster, { address }: ApiClient): Promise<void> {
  if (!cluster.hasLeader || cluster.name !== saved.cluster) return;
  const before = JSON.stringify(saved);
  const next = updated(saved, cluster, address);
  if (JSON.stringify(next) === before) return;
  // A login or a logout in the meantime wins.
  await updateContexts(({ current, contexts }) => ({
    current,
    contexts: contexts.map((one) => (JSON.stringify(one) === before ? next : one)),
  }));
}

/**
 * Replaces hints that are meant for flags and local clusters.
 * @param override the flag or variable that replaced the context's token
 */
export function withContextHint(error: unknown, saved: SavedContext, override: string | undefined): unknown {
  if (!isBatonError(error)) return error;
  const { code, message, fields, cause } = error;
  const hinted = (hint: string): BatonError => new BatonError(code, message, { fields, cause, hint });
  if (code === 'unavailable' && message.startsWith('no replica responds'))
    return hinted(
      `these are the servers of context ${saved.name}; if all have been replaced, run baton login`,
    );
  if (code !== 'unauthorized' || 'path' in fields || !/\btokens?\b|refused the server/.test(message))
    return error;
  if (override !== undefined && message.includes('token'))
    return hinted(`${override} replaces the token of context ${saved.name}`);
  return hinted(`log in again: baton login ${saved.servers[0]} --name ${saved.name}`);
}
