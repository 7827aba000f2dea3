/** Asks a sandbox whether it is ready, by the path that its function names (`ready`). */
import { request, type RequestOptions } from 'node:http';

const RESPONSE_TIMEOUT_MS = 1_000;

/**
 * No response, and Service Unavailable. Any other failure may be a framework's rejection of the Host header.
 */
const STILL_STARTING: ReadonlySet<number> = new Set([0, 503]);

/**
 * A jail's address changes with each start, so the Host header has names that a program can allow in advance.
 * The address comes last, for programs that accept only the one that they listen on.
 * @param host as in a URL; without a port, the path of a unix socket
 * @param name of the function
 * @returns its status; 0: no response
 */
export async function statusAt(
  host: string,
  port: number | undefined,
  path: string,
  name: string,
  timeoutMs: number = RESPONSE_TIMEOUT_MS,
): Promise<number> {
  const address = port === undefined ? 'localhost' : `${host}:${port}`;
  const socketPath = port === undefined ? host : undefined;
  let status = 0;
  for (const header of new Set(['localhost', `${name}.baton.localhost`, '127.0.0.1', address])) {
    const headers = { host: header, 'user-agent': 'baton' };
    status = await statusOf(`http://${address}${path}`, { agent: false, socketPath, headers }, timeoutMs);
    if (isReady(status) || STILL_STARTING.has(status)) break;
  }
  return status;
}

function statusOf(url: string, options: RequestOptions, timeoutMs: number): Promise<number> {
  return new Promise((resolve) => {
    const asked = request(url, options, (answer) => {
      resolve(answer.statusCode ?? 0);
      answer.destroy();
    });
    asked.setTimeout(timeoutMs, () => asked.destroy());
    asked.once('error', () => resolve(0));
    asked.end();
  });
}

/**
 * As for Kubernetes' probes
 * (https://kubernetes.io/docs/concepts/configuration/liveness-readiness-startup-probes).
 */
export const isReady = (status: number): boolean => status >= 200 && status < 400;
