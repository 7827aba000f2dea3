/** Functions call each other at a plain listener of their worker, which speaks TLS to the data plane. So no function has to know the authority. */
import { once } from 'node:events';
import { connect, createServer, type AddressInfo } from 'node:net';
import { pipeline } from 'node:stream';
import { withoutBrackets } from '../../lib/host-port.ts';
import { limits } from '../../lib/limits.ts';
import type { Identity } from '../../tls/identity.ts';
import { HostNames } from '../../proxy/client/host-names.ts';
import { reset } from '../../proxy/common/reset.ts';
import { PROBE_MS } from '../../proxy/client/tls-dial.ts';

/** Lasts as long as the process. @param callerUrl `tls://host:port` @returns the URL for functions */
export async function relayCalls(callerUrl: string, identity: Identity): Promise<string> {
  const url = new URL(callerUrl);
  const host = withoutBrackets(url.hostname);
  const both = { allowHalfOpen: true, noDelay: true, keepAlive: true, keepAliveInitialDelay: PROBE_MS };
  const dataPlane = { ...both, host, port: Number(url.port || 443), lookup: new HostNames().lookup };
  const server = createServer(both, (caller) => {
    const secure = identity.secure(connect(dataPlane), host).on('error', () => reset(caller));
    pipeline(caller, secure, caller, () => caller.destroy());
  });
  server.maxConnections = limits.relayConnections;
  await once(server.listen(0, '127.0.0.1').unref(), 'listening');
  server.on('error', () => undefined);
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}
