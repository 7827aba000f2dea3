/**
 * TCP connections to hosts whose name may have several addresses, some of them dead.
 *
 * Node tries the next address by replacing a socket's handle. If TLS already lies on that socket, the process
 * dies of SIGSEGV. So the address is chosen first, with sockets that carry nothing, and the real socket only
 * ever connects to that address.
 */
import type { LookupAddress } from 'node:dns';
import { connect, type LookupFunction, type Socket, type TcpNetConnectOpts } from 'node:net';
import { joinHostPort, type HostPort } from '../lib/host-port.ts';
import { hostNames } from '../os/host-names.ts';

/** The head start of an address before the next one is tried beside it (RFC 8305, section 5). */
const HEAD_START_MS = 200;
/**
 * All addresses are tried within this time, which is well below the shortest timeout of a connection, 1 s.
 */
const ALL_TRIED_MS = 400;
/**
 * Once an address has refused, the silent ones get this long. The host is up then, and callers react sooner
 * to a refusal than to silence.
 */
const AFTER_REFUSAL_MS = 1_500;
/** For this long, further connections use a chosen address without a trial. */
const CACHED_MS = 5_000;
const MAX_CACHED = 10_000;

/** The address that last accepted a connection, by `host:port`. */
const chosen = new Map<string, { readonly address: string; readonly untilMs: number }>();
const withOneAddress = new WeakSet<Socket>();

/** Like `connect` of node:net, but TLS may begin on the socket at once. */
export function connectTo(options: TcpNetConnectOpts & HostPort): Socket {
  let trial: AbortController | undefined;
  const lookup: LookupFunction = (_name, _options, answer) => {
    trial = new AbortController();
    workingAddress(options, trial.signal).then(
      ({ address, family }) => answer(null, address, family),
      (error: unknown) => answer(error as NodeJS.ErrnoException, ''),
    );
  };
  const socket = connect({ ...options, lookup, autoSelectFamily: false });
  withOneAddress.add(socket);
  // An IP address is not looked up.
  if (trial === undefined) return socket;
  const giveUp = (): void => {
    trial?.abort();
    expire(options);
  };
  socket.once('error', giveUp).once('close', giveUp);
  return socket.once('connect', () => socket.off('error', giveUp).off('close', giveUp));
}

/** False if Node may still replace the socket's handle. */
export const canCarryTls = (socket: Socket): boolean => !socket.connecting || withOneAddress.has(socket);

/**
 * The name's only address, or the first one that accepts a connection at the port. Rejects with the error of
 * a lookup or a connection.
 */
export async function workingAddress(
  { host, port, lookup = hostNames.lookup }: HostPort & { readonly lookup?: LookupFunction | undefined },
  signal: AbortSignal,
): Promise<LookupAddress> {
  const all = await new Promise<LookupAddress[]>((resolve, reject) =>
    lookup(host, { all: true }, (error, found) =>
      error ? reject(error) : resolve(found as LookupAddress[]),
    ),
  );
  if (all.length === 1 && all[0] !== undefined) return all[0];
  const key = joinHostPort(host, port);
  const last = chosen.get(key);
  const preferred = all.filter(({ address }) => address === last?.address);
  if (preferred[0] !== undefined && performance.now() < (last?.untilMs ?? 0)) return preferred[0];
  signal.throwIfAborted();
  const winner = await firstToAccept([...new Set([...preferred, ...all])], port, signal);
  if (chosen.size >= MAX_CACHED) chosen.clear();
  chosen.set(key, { address: winner.address, untilMs: performance.now() + CACHED_MS });
  return winner;
}

/** After a failed connection, the next one tries all addresses again. */
function expire({ host, port }: HostPort): void {
  const key = joinHostPort(host, port);
  const last = chosen.get(key);
  if (last !== undefined) chosen.set(key, { address: last.address, untilMs: 0 });
}

/**
 * An attempt goes on when the next one begins, so an address that is only far away still wins against a dead
 * one.
 */
function firstToAccept(
  addresses: readonly LookupAddress[],
  port: number,
  signal: AbortSignal,
): Promise<LookupAddress> {
  const headStartMs = Math.min(HEAD_START_MS, ALL_TRIED_MS / (addresses.length - 1));
  const sockets: Socket[] = [];
  const errors: NodeJS.ErrnoException[] = [];
  let nextAttempt: NodeJS.Timeout | undefined;
  let deadline: NodeJS.Timeout | undefined;
  let onAbort = (): void => undefined;
  return new Promise<LookupAddress>((resolve, reject) => {
    const fail = (): void => reject(errors.find(isRefusal) ?? errors.at(-1));
    const tryNext = (): void => {
      clearTimeout(nextAttempt);
      const one = addresses[sockets.length];
      if (one === undefined) return;
      const socket = connect({ host: one.address, port }, () => resolve(one));
      socket.on('error', (error) => {
        if (errors.push(error) === addresses.length) return fail();
        if (isRefusal(error)) deadline ??= setTimeout(fail, AFTER_REFUSAL_MS);
        tryNext();
      });
      sockets.push(socket);
      nextAttempt = setTimeout(tryNext, headStartMs);
    };
    onAbort = () => reject(signal.reason);
    signal.addEventListener('abort', onAbort);
    tryNext();
  }).finally(() => {
    signal.removeEventListener('abort', onAbort);
    clearTimeout(nextAttempt);
    clearTimeout(deadline);
    for (const socket of sockets) socket.destroy();
  });
}

const isRefusal = ({ code }: NodeJS.ErrnoException): boolean => code === 'ECONNREFUSED';
