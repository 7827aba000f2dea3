/**
 * A development server closes its port whenever it restarts itself, and a data plane would have such a
 * sandbox replaced. So it gets an address that always accepts, and holds a connection until the server is
 * back.
 */
import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import type { SandboxAddress } from '../core/model/sandbox.ts';
import { hostAndPort } from '../lib/host-port.ts';

const HOST = '127.0.0.1';
const RETRY_MS = 50;
/** After this, the server has probably crashed and waits for an edit, so the request fails. */
const MAX_WAIT_MS = 15_000;

export async function steadyAddress(
  target: SandboxAddress,
): Promise<{ readonly address: SandboxAddress; readonly close: () => void }> {
  const { host, port } = hostAndPort(target.replace(/^tcp:/, ''));
  const options = { allowHalfOpen: true, noDelay: true };
  const forward = (caller: Socket, endMs: number): void => {
    const server = connect({ host, port, ...options });
    const retry = (): void => {
      if (caller.destroyed || !listener.listening || Date.now() > endMs) caller.destroy();
      else setTimeout(forward, RETRY_MS, caller, endMs);
    };
    server.once('error', retry).once('connect', () => {
      server.off('error', retry).on('error', () => caller.destroy());
      caller
        .once('close', () => server.destroySoon())
        .pipe(server)
        .pipe(caller);
      if (caller.destroyed) server.destroy();
    });
  };
  const listener = createServer(options, (caller) => {
    caller.on('error', () => undefined);
    forward(caller, Date.now() + MAX_WAIT_MS);
  });
  await once(listener.listen(0, HOST), 'listening');
  const address = `tcp:${HOST}:${(listener.address() as AddressInfo).port}` as const;
  return { address, close: () => void listener.close() };
}
