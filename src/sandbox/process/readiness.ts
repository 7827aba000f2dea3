/** Asks a program whether it is ready, by the path that its function names (`ready`). */
import { request } from 'node:http';

const ANSWER_WITHIN_MS = 1_000;

/** @param host as in a URL @returns its status; 0: no answer */
export function statusAt(host: string, port: number, path: string): Promise<number> {
  return new Promise((resolve) => {
    const asked = request(
      `http://${host}:${port}${path}`,
      { agent: false, headers: { 'user-agent': 'baton' } },
      (answer) => {
        resolve(answer.statusCode ?? 0);
        answer.destroy();
      },
    );
    asked.setTimeout(ANSWER_WITHIN_MS, () => asked.destroy());
    asked.once('error', () => resolve(0));
    asked.end();
  });
}

/** As for Kubernetes' probes (https://kubernetes.io/docs/concepts/configuration/liveness-readiness-startup-probes). */
export const isReady = (status: number): boolean => status >= 200 && status < 400;
