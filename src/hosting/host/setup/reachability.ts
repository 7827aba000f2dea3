/** Before a host joins, the cluster and the host connect to each other's ports. */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:net';
import type { JoinHostReply } from '../../../api/client/client.ts';
import { BatonError } from '../../../lib/errors.ts';
import { connectTo } from '../../../tls/connect.ts';
import { PORTS } from '../../deployment/site.ts';
import type { HostRecord } from '../record.ts';

const CONNECT_MS = 5_000;

/**
 * Makes a dry run in which the leader connects to these ports of the address, and expects the nonce at each.
 */
type Probe = (
  address: string,
  probe: { nonce: string; ports: number[] },
) => Promise<Pick<JoinHostReply, 'closedPorts'>>;

/**
 * The host's ports are free.
 * @param seen the source of this host's connections, as a replica has reported it
 * @throws BatonError `invalid-argument`
 */
export async function demandReachedByCluster(
  { address, listenHost, isReplica }: HostRecord,
  seen: string | undefined,
  probe: Probe,
): Promise<void> {
  const ofReplica = isReplica ? [PORTS.nats, PORTS.route, PORTS.grpc, PORTS.http] : [];
  const ports = [...ofReplica, PORTS.entry, PORTS.peer];
  const nonce = randomUUID();
  const closedAt = async (one: string): Promise<readonly number[]> =>
    (await probe(one, { nonce, ports })).closedPorts;
  await whileSending(nonce, listenHost, ports, async () => {
    const closed = await closedAt(address);
    if (closed.length === 0) return;
    const other = closed.length === ports.length && seen !== address ? seen : undefined;
    const isOtherOpen = other !== undefined && (await closedAt(other).catch(() => ports)).length === 0;
    const which = `${closed.length === 1 ? 'port' : 'ports'} ${closed.join(', ')}`;
    const open = `open the ${which} to the cluster’s hosts`;
    const hint = isOtherOpen
      ? `pass --address ${other}, at which it does`
      : other === undefined
        ? `${open}, or pass another --address`
        : `${open}; behind NAT, also pass --address ${other}, from which this host’s connections come`;
    const message = `--address: the cluster does not reach this host at ${address}, ${which}`;
    throw new BatonError('invalid-argument', message, { hint, fields: { path: '--address' } });
  });
}

/** Listens on the ports during the work, and sends each client the nonce. */
export async function whileSending<T>(
  nonce: string,
  host: string,
  ports: readonly number[],
  work: () => Promise<T>,
): Promise<T> {
  const servers = ports.map((port) =>
    createServer((socket) => socket.on('error', () => undefined).end(nonce, () => socket.destroy())).listen(
      port,
      host,
    ),
  );
  try {
    await Promise.all(servers.map((server) => once(server, 'listening')));
    return await work();
  } finally {
    for (const server of servers) server.close();
  }
}

/** One replica host is enough, since another may be down. @throws BatonError `unavailable` */
export async function demandReachingCluster(replicas: readonly string[]): Promise<void> {
  const sockets = replicas.map((host) => connectTo({ host, port: PORTS.nats }));
  const signal = AbortSignal.timeout(CONNECT_MS);
  try {
    await Promise.any(sockets.map((socket) => once(socket, 'connect', { signal })));
  } catch {
    throw new BatonError('unavailable', `cannot connect to port ${PORTS.nats} of ${replicas.join(', ')}`, {
      hint: 'connect this host to their network, and admit it in their firewalls (docs/operate/hosts.md#ports)',
    });
  } finally {
    for (const socket of sockets) socket.on('error', () => undefined).destroy();
  }
}
