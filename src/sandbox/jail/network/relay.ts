/**
 * Relays in the worker, for services that a translated packet cannot reach. systemd-resolved ignores senders
 * outside 127.0.0.0/8 (resolved-dns-stub.c), Docker's 127.0.0.11 is only a rule for the host's own sockets
 * (libnetwork/resolver_unix.go), and sandboxes have no IPv6.
 */
import { createSocket, type RemoteInfo } from 'node:dgram';
import { once } from 'node:events';
import { connect, createServer, isIPv6, type AddressInfo, type Socket } from 'node:net';
import { backgroundClock } from '../../../os/clock.ts';
import { limits } from '../../../lib/limits.ts';
import { within } from '../../../lib/waiting.ts';
import { reset } from '../../../proxy/common/reset.ts';

/** On the loopback interface, but not 127.0.0.1, so that `hostPorts` never opens a relay. */
export const RELAY_HOST = '127.0.98.1';
/** Before the next server is tried. glibc waits 5 s for the relay (resolv.conf(5)). */
const FAILOVER_MS = 1_500;
const LAST_SERVER_MS = 10_000;
/** For bursts of queries. Linux caps it at net.core.rmem_max. */
const RECEIVE_BUFFER_BYTES = 1_048_576;

export interface Target {
  readonly host: string;
  readonly port: number;
}

export interface Relay {
  /** At {@link RELAY_HOST}. */
  readonly port: number;
  /** Open connections continue. */
  close(): void;
}

/** Counts the file descriptors of one kind of relay, so that one sandbox cannot take them from the others. */
export class RelayQuota {
  readonly #bySender = new Map<string, number>();
  #total = 0;

  /** @returns the release, to be called once; undefined: the limit is reached */
  take(sender: string): (() => void) | undefined {
    const count = this.#bySender.get(sender) ?? 0;
    if (count >= limits.relayedPerSandbox || this.#total >= limits.relayConnections) return undefined;
    this.#add(sender, 1);
    return () => this.#add(sender, -1);
  }

  #add(sender: string, change: number): void {
    const count = (this.#bySender.get(sender) ?? 0) + change;
    this.#total += change;
    if (count === 0) this.#bySender.delete(sender);
    else this.#bySender.set(sender, count);
  }
}

const TCP = { allowHalfOpen: true, noDelay: true, keepAlive: true, keepAliveInitialDelay: 60_000 };

/** Each connection goes to the first target that accepts it. */
export async function relayTcp(targets: () => readonly Target[], quota: RelayQuota): Promise<Relay> {
  const server = createServer(TCP, (client) => {
    client.on('error', () => undefined);
    const release = quota.take(client.remoteAddress ?? '');
    if (release === undefined) return reset(client);
    client.once('close', release);
    forward(client, targets());
  });
  await once(server.listen(0, RELAY_HOST).unref(), 'listening');
  server.on('error', () => undefined);
  return { port: (server.address() as AddressInfo).port, close: () => void server.close() };
}

function forward(client: Socket, [target, ...others]: readonly Target[]): void {
  if (target === undefined || client.destroyed) return reset(client);
  const server = connect({ ...TCP, ...target, timeout: others.length > 0 ? FAILOVER_MS : LAST_SERVER_MS });
  const next = (): void => {
    server.destroy();
    forward(client, others);
  };
  server.once('error', next).once('timeout', next);
  server.once('connect', () => {
    server.setTimeout(0).off('error', next);
    server.on('error', () => reset(client));
    if (client.destroyed) return reset(server);
    client.on('error', () => reset(server));
    client.pipe(server).pipe(client);
  });
}

/** Each datagram is a query with one response, from the first target that can answer it. */
export async function relayUdp(currentTargets: () => readonly Target[], quota: RelayQuota): Promise<Relay> {
  const listener = createSocket({ type: 'udp4', recvBufferSize: RECEIVE_BUFFER_BYTES });
  let isClosed = false;
  const relay = async (query: Buffer, { address, port }: RemoteInfo): Promise<void> => {
    const targets = currentTargets();
    let failure: Buffer | undefined;
    for (const [i, target] of targets.entries()) {
      const response = await exchange(query, target, i < targets.length - 1 ? FAILOVER_MS : LAST_SERVER_MS);
      if (isClosed) return;
      if (response !== undefined && !isFailure(response)) return listener.send(response, port, address);
      failure ??= response;
    }
    listener.send(failure ?? serverFailure(query), port, address);
  };
  listener.on('message', (query, sender) => {
    const release = sender.port === 0 ? undefined : quota.take(sender.address);
    if (release !== undefined) void relay(query, sender).finally(release);
  });
  await once(listener.bind(0, RELAY_HOST).unref(), 'listening');
  listener.on('error', () => undefined);
  const close = (): void => {
    isClosed = true;
    listener.close();
  };
  return { port: listener.address().port, close };
}

/** Undefined: no response. */
function exchange(query: Buffer, { host, port }: Target, timeoutMs: number): Promise<Buffer | undefined> {
  const socket = createSocket(isIPv6(host) ? 'udp6' : 'udp4').unref();
  const response = new Promise<Buffer | undefined>((resolve) => {
    socket.on('error', () => resolve(undefined)).once('message', resolve);
    socket.once('connect', () => socket.send(query, (error) => error && resolve(undefined)));
    socket.connect(port, host);
  });
  return within(backgroundClock, timeoutMs, response).finally(() => socket.close());
}

/** SERVFAIL, NOTIMP or REFUSED (RFC 1035, 4.1.1): the next server may know the name. */
const isFailure = (response: Buffer): boolean => [2, 4, 5].includes((response[3] ?? 0) & 0x0f);

/**
 * The query as a response with the code SERVFAIL (RFC 1035, 4.1.1), so that the sandbox does not wait for its
 * timeout.
 */
function serverFailure(query: Buffer): Buffer {
  const response = Buffer.from(query);
  response[2] = (response[2] ?? 0) | 0x80;
  response[3] = 0x82;
  return response;
}
