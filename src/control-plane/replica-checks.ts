/**
 * The checks that a replica runs on itself for `baton status`. It must be able to read its key files, and the
 * files that it needs to connect to sources, the NATS servers whose streams trigger functions. It is mainly
 * the leader that uses those files, but a follower checks them too, because it may lead next.
 */
import type { MetadataState } from '../core/metadata/metadata-state.ts';
import { explain } from '../lib/errors.ts';
import type { Problem, ReplicaChecks } from '../wire/gen/baton/api/v1/api.ts';
import type { ControlPlanePorts } from './config.ts';
import { Vault } from './hosts/vault.ts';
import type { RaftDriver } from './raft/raft-driver.ts';

type Ports = Pick<ControlPlanePorts, 'cipher' | 'hostCrypto' | 'sources'>;

export function checkReplica(
  raft: Pick<RaftDriver, 'state' | 'status' | 'damagedLog'>,
  ports: Ports,
): ReplicaChecks {
  const { id, role, epoch, diverged } = raft.status();
  const [severity, verb] = role === 'leader' ? ['critical', 'cannot'] : ['warning', 'could not'];
  const checks = [
    {
      kind: 'key',
      work: 'start functions with secrets, or use certificates, alerts and scheduled backups',
      fault: secretsKeyFault(raft.state, ports),
      hint: 'copy the key file from another replica; it needs no restart (docs/operate/backup.md#the-key-for-secrets)',
    },
    {
      kind: 'key',
      work: 'add hosts or renew their certificates',
      fault: clusterKeyFault(raft.state, ports),
      hint: 'copy the file of hosts.keyFile from another replica host, and restart the replica',
    },
    ...(ports.sources?.names ?? []).map((name) => ({
      kind: 'source',
      work: `connect to the source ${name}`,
      fault: faultOf(() => ports.sources?.checkFiles(name)),
      hint: 'copy the file from another replica; it needs no restart',
    })),
  ];
  const problems = checks.flatMap(({ kind, work, fault, hint }): Problem[] => {
    const message = `as the leader, replica ${id} ${verb} ${work}: ${fault}`;
    return fault === undefined ? [] : [{ kind, subject: id, severity, message, hint }];
  });
  return {
    epoch,
    diverged,
    damagedLog: raft.damagedLog ?? '',
    problems,
    sources: ports.sources?.names ?? [],
  };
}

/**
 * Returns why the key file cannot decrypt the data keys, which are in the replicated state and encrypt the
 * secrets. Returns undefined if it has the keys for them, or if the replica has no `cipher` port.
 */
export function secretsKeyFault({ tables }: MetadataState, { cipher }: Ports): string | undefined {
  const { dataKeys } = tables.secrets;
  if (dataKeys.length === 0 || cipher === undefined) return undefined;
  try {
    const present = cipher.keyIds();
    const key = dataKeys.findLast(({ wrappedBy }) => !present.includes(wrappedBy))?.wrappedBy;
    return key && `${cipher.keyFile} lacks key ${key}`;
  } catch (error) {
    return explain(error);
  }
}

/**
 * Returns why this replica cannot decrypt the credentials of managed hosts, or undefined if it can or there
 * are none.
 */
function clusterKeyFault({ tables }: MetadataState, { hostCrypto }: Ports): string | undefined {
  const { cluster } = tables.hosts;
  if (cluster === undefined) return undefined;
  if (hostCrypto === undefined) return 'its configuration has no hosts.keyFile';
  return faultOf(() => new Vault(hostCrypto).credentials(cluster));
}

function faultOf(use: () => unknown): string | undefined {
  try {
    use();
    return undefined;
  } catch (error) {
    return explain(error);
  }
}
