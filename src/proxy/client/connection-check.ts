/** Tests whether this data plane can connect to a worker or to another data plane. */
import { connect, type Socket } from 'node:net';
import type { ConnectionCheck } from '../../core/model/condition.ts';
import { explain } from '../../lib/errors.ts';
import { hostAndPort } from '../../lib/host-port.ts';
import { hostNames } from '../../os/host-names.ts';
import { dialTls, isTls, NO_ID, NO_SANDBOX, type TlsClient } from './tls-dial.ts';

/** Allows for one lost SYN, which is repeated after a second. */
const CONNECT_MS = 2_500;

/** The returned function resolves with the reason of a failure, and never rejects. */
export function connectionChecker(
  identity: TlsClient | undefined,
): (check: ConnectionCheck) => Promise<string | undefined> {
  const { lookup } = hostNames;
  return ({ kind, address }) =>
    new Promise<string | undefined>((resolve) => {
      const end = (reason?: string): void => {
        clearTimeout(timer);
        socket.destroy();
        resolve(reason);
      };
      const socket: Socket = isTls(address)
        ? dialTls(`${address}/${NO_ID}`, identity, lookup, 'http/1.1', () => end())
        : connect({ lookup, ...hostAndPort(address.slice('tcp:'.length)) }, () => end());
      // The kernel accepts even for a busy process, so a slow handshake is no failure. After a pause, timers run before sockets are read.
      const onLate = (): void => end(socket.connecting ? 'no response' : undefined);
      const timer = setTimeout(() => setImmediate(onLate), CONNECT_MS).unref();
      socket.unref().on('error', (error: NodeJS.ErrnoException) => {
        // Without TLS, a worker listens only on the ports of its sandboxes, and a refusal shows that the range is open.
        const isOpenRange = kind === 'worker' && !isTls(address) && error.code === 'ECONNREFUSED';
        const isOwnLimit = error.code === 'EMFILE' || error.code === 'ENFILE';
        end(error.message === NO_SANDBOX || isOpenRange || isOwnLimit ? undefined : explain(error));
      });
    }).catch(explain);
}
