/**
 * The watchdog's requests. They need neither a leader nor the bus, and keep their connection, so that a flood
 * of new ones cannot delay them.
 */
import { Agent, request } from 'node:http';
import { Agent as TlsAgent } from 'node:https';
import type { NatsConnection } from 'nats';
import type { IdleLoop } from '../../os/process-activity.ts';
import { connectToServer, type ServerLogin } from '../nats/lone-server.ts';

/** Far over the limit of a hang: a process that is short of CPU must get to finish a handshake. */
const TIMEOUT_MS = 60_000;

/** `alive`: an error or a refusal, which a restart would not cure. */
export type ProbeResult = 'serving' | 'alive' | 'timeout';

export interface Probe {
  readonly idleLoop: IdleLoop;
  /** Never rejects. */
  send(): Promise<ProbeResult>;
}

/** @param url returns 200 once the process has loaded its state */
export function httpProbe(url: string, signal: AbortSignal): Probe {
  // The request stays on this host and has no secret, and a hang must also be found while certificates are
  // replaced.
  const agent = url.startsWith('https:')
    ? new TlsAgent({ keepAlive: true, rejectUnauthorized: false })
    : new Agent({ keepAlive: true });
  signal.addEventListener('abort', () => agent.destroy());
  const send = (): Promise<ProbeResult> =>
    new Promise((resolve) => {
      const call = request(url, { agent, timeout: TIMEOUT_MS }, (response) => {
        response.resume();
        resolve(response.statusCode === 200 ? 'serving' : 'alive');
      });
      call.on('timeout', () => {
        resolve('timeout');
        call.destroy();
      });
      call.on('error', () => resolve('alive')).end();
    });
  return { idleLoop: 'alive', send };
}

/** A PING, for which the server needs neither its routes nor JetStream. */
export function natsProbe(login: ServerLogin, signal: AbortSignal): Probe {
  let connection: NatsConnection | undefined;
  const close = (): void => void connection?.close();
  signal.addEventListener('abort', close);
  const send = async (): Promise<ProbeResult> => {
    try {
      if (connection === undefined || connection.isClosed()) {
        connection = await connectToServer(login);
        void closeAtShutdown(connection);
      }
      if (signal.aborted) close();
      await connection.flush();
      return 'serving';
    } catch (error) {
      return error instanceof Error && error.name === 'TimeoutError' ? 'timeout' : 'alive';
    }
  };
  return { idleLoop: 'nothing', send };
}

/** A server in lame duck mode waits for its clients to leave. */
async function closeAtShutdown(connection: NatsConnection): Promise<void> {
  for await (const { type } of connection.status()) if (type === 'ldm') await connection.close();
}
