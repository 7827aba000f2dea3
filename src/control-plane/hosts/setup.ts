/**
 * Two changes of the replicated table of managed hosts that concern the whole cluster, for hosts.ts.
 * `initHosts` creates the table. `addSecretsKey` adds a new key for encrypting secrets. On each host with a
 * replica, the agent (the program that runs the host's processes) then writes it to the key file.
 */
import type { InitialHosts } from '../../api/server/hosts-backend.ts';
import { replicaOf, type HostsCluster } from '../../core/model/cluster/host.ts';
import type { RequestId } from '../../core/model/metadata.ts';
import type { ApiToken } from '../../core/model/cluster/token.ts';
import { BatonError } from '../../lib/errors.ts';
import { limits } from '../../lib/limits.ts';
import { clusterOf, type HostsTerm } from './term.ts';

/** The rows in one command. A row has less than 2 KiB, so that these fit. */
const ROWS_PER_EDIT = 100;
const DISTRIBUTION_MS = 20_000;

/**
 * Creates the table, and can be repeated. The hosts' rows come first, and count only once the last edit has
 * added the cluster.
 */
export async function initHosts(term: HostsTerm, initial: InitialHosts, by: ApiToken): Promise<void> {
  const { vault } = term;
  const authority = vault.sealAuthority(initial.authority, []);
  const isDone = (): boolean => {
    const { cluster } = term.table;
    if (cluster === undefined) return false;
    if ([cluster.firstFingerprint, cluster.authorities.issuer.fingerprint].includes(authority.fingerprint))
      return true;
    throw new BatonError(
      'already-exists',
      'the cluster already has a table of hosts, with another authority',
      {
        hint: 'add a host with baton host join',
      },
    );
  };
  if (isDone()) return;
  demandMembers(term, initial);
  const rows = initial.hosts.map((host) => ({
    state: 'active' as const,
    ...host,
    passwords: vault.sealPasswords(host.number, host.passwords),
  }));
  for (let at = 0; at < rows.length; at += ROWS_PER_EDIT)
    await term.edit(by, () =>
      isDone() ? undefined : { edit: { hosts: rows.slice(at, at + ROWS_PER_EDIT) } },
    );
  await term.edit(by, () => {
    if (isDone()) return undefined;
    const { certificateLifetimeMs, apiNames, callerNames, credentials } = initial;
    // Secrets that are already stored need the keys of the present file.
    const secretsKeys = [...new Set([...credentials.secretsKeys, ...vault.crypto.secretsKeys()])];
    if (secretsKeys.length === 0) secretsKeys.push(vault.crypto.newSecret());
    const cluster: HostsCluster = {
      authorities: { phase: 'stable', issuer: authority, version: term.table.version + 1 },
      firstFingerprint: authority.fingerprint,
      credentials: vault.sealCredentials({ ...credentials, secretsKeys }),
      certificateLifetimeMs,
      apiNames,
      callerNames,
    };
    const numbers = new Set(rows.map(({ number }) => number));
    const ofEarlierAttempts = term.table.list().flatMap(({ number }) => (numbers.has(number) ? [] : number));
    return { edit: { isShared: true, cluster, removed: ofEarlierAttempts } };
  });
}

/** Checks that the listed replica hosts are exactly the members of Raft. */
function demandMembers({ parts }: HostsTerm, { hosts }: InitialHosts): void {
  const listed = hosts
    .filter(({ isReplica }) => isReplica)
    .map(replicaOf)
    .sort()
    .join(', ');
  const members = parts.replicas
    .list()
    .map(({ id }) => id)
    .sort()
    .join(', ');
  if (listed === members) return;
  throw new BatonError('invalid-argument', `hosts: the replicas are ${members}, not ${listed || 'none'}`, {
    fields: { path: 'hosts' },
    hint: 'list one replica host for each member; host N has the replica rN',
  });
}

/**
 * Adds a key, once per request id. It waits until the live replica hosts have the key, or for a timeout, and
 * throws if this replica still lacks it. The rotation then checks each replica's file.
 */
export async function addSecretsKey(term: HostsTerm, requestId: RequestId, by: ApiToken): Promise<void> {
  const { vault, parts } = term;
  const secretsKeyRequest = `${requestId.base}-${requestId.nonce}`;
  await term.edit(by, () => {
    const cluster = clusterOf(term.table);
    const before = vault.credentials(cluster);
    if (before.secretsKeyRequest === secretsKeyRequest) return undefined;
    const secretsKeys = [vault.crypto.newSecret(), ...before.secretsKeys].slice(
      0,
      limits.distributedSecretsKeys,
    );
    const credentials = vault.sealCredentials({ ...before, secretsKeys, secretsKeyRequest });
    return { edit: { isShared: true, cluster: { ...cluster, credentials } } };
  });
  const { sharedVersion } = term.table;
  const replicaHosts = term.table.list().filter(({ isReplica }) => isReplica);
  await parts.replica.until(DISTRIBUTION_MS, () => {
    const facts = term.facts();
    return replicaHosts
      .map(facts.agentOf)
      .every(({ isAwaited, applied }) => !isAwaited || applied >= sharedVersion);
  });
  const [newest] = vault.credentials(clusterOf(term.table)).secretsKeys;
  if (vault.crypto.secretsKeys()[0] === newest) return;
  throw new BatonError('unavailable', `the new key has not reached replica ${parts.self.id}`, {
    hint: 'start the agent on its host (baton host list shows it), and repeat the command',
  });
}
