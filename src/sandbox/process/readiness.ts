/** Asks a program whether it is ready, by the path that its function names (`ready`). */
import { request } from 'node:http';

const ANSWER_WITHIN_MS = 1_000;

/** No response, and Service Unavailable. Any other failure may be a framework's rejection of the Host header. */
const STILL_STARTING: ReadonlySet<number> = new Set([0, 503]);

/**
 * A jail's address changes with each start, so the Host header has names that a program can allow in advance. The address comes last,
 * for programs that accept only the one that they listen on.
 * @param host as in a URL
 * @param name of the function
 * @returns its status; 0: no answer
 */
export async function statusAt(host: string, port: number, path: string, name: string): Promise<number> {
  let status = 0;
  for (const header of ['localhost', `${name}.baton.localhost`, '127.0.0.1', `${host}:${port}`]) {
    status = await statusOf(`http://${host}:${port}${path}`, header);
    if (isReady(status) || STILL_STARTING.has(status)) break;
  }
  return status;
}

function statusOf(url: string, host: string): Promise<number> {
  return new Promise((resolve) => {
    const asked = request(url, { agent: false, headers: { host, 'user-agent': 'baton' } }, (answer) => {
      resolve(answer.statusCode ?? 0);
      answer.destroy();
    });
    asked.setTimeout(ANSWER_WITHIN_MS, () => asked.destroy());
    asked.once('error', () => resolve(0));
    asked.end();
  });
}

/** As for Kubernetes' probes (https://kubernetes.io/docs/concepts/configuration/liveness-readiness-startup-probes). */
export const isReady = (status: number): boolean => status >= 200 && status < 400;
