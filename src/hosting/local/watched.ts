/** The processes of a local cluster, for its supervisor's watchdog. */
import { systemClock } from '../../os/clock.ts';
import { ApiClient } from '../../api/client/client.ts';
import { urlOf, type LocalCluster } from '../../config/cluster.ts';
import { joinHostPort } from '../../lib/host-port.ts';
import { holdsWithin } from '../../lib/waiting.ts';
import { processOf } from '../processes.ts';
import { httpProbe, natsProbe, type Probe } from '../watchdog/probes.ts';
import type { Watched } from '../watchdog/watchdog.ts';
import { clientIdentity } from './certificates.ts';
import { loadHostAccess } from './host-access.ts';
import { membersOf, type Member } from './members.ts';
import { loginOf } from './nats-repair.ts';

/** The hung process may have been the only replica. */
const REPORTING = { everyMs: 1_000, timeoutMs: 60_000 } as const;
const CALL_TIMEOUT_MS = 10_000;

export function watchedMembers(root: string, cluster: LocalCluster): Watched[] {
  return membersOf(root, cluster).map((member) => ({
    id: member.id,
    find: () => processOf(member.directory),
    probe: (signal) => probeOf(root, cluster, member, signal),
  }));
}

function probeOf(
  root: string,
  cluster: LocalCluster,
  { kind, id, ports }: Member,
  signal: AbortSignal,
): Probe {
  const [first = 0, second = 0] = ports;
  if (kind === 'nats') return natsProbe(loginOf(root, cluster, id, first), signal);
  if (kind === 'replica') return httpProbe(`${urlOf(cluster, second)}/readyz`, signal);
  if (kind === 'data-plane') return httpProbe(`${urlOf(cluster, first)}/healthz`, signal);
  const port = loadHostAccess(root, cluster).adminPorts[id];
  if (port === undefined) throw new Error(`${id} has no admin port`);
  return httpProbe(`http://${joinHostPort(cluster.host, port)}/healthz`, signal);
}

/** Adds the event. Rejects if the signal aborts. */
export async function reportHang(
  root: string,
  cluster: LocalCluster,
  id: string,
  signal: AbortSignal,
): Promise<void> {
  const client = new ApiClient({
    servers: cluster.replicas.map(({ grpc }) => joinHostPort(cluster.host, grpc)),
    token: cluster.tokens.api,
    identity: clientIdentity(root, cluster),
    timeoutMs: CALL_TIMEOUT_MS,
  });
  const attempt = (): Promise<boolean> =>
    client.call('noteHang', { id }).then(
      () => true,
      () => false,
    );
  await holdsWithin(systemClock, attempt, { signal, ...REPORTING }).finally(() => client.close());
}
