/** A function that reports its secrets without revealing them, and the commands that set them. */
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { batonProgram } from '../../src/hosting/package-root.ts';
import { ApiClient } from '../../src/api/client/client.ts';
import { http, type Ran, type TestCluster } from './harness.ts';

/**
 * Responds with the SHA-256 of the variable that the path names, or of the file that this names. `/log`
 * prints PASSWORD.
 */
export const REPORTER = `import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
if (process.env.PASSWORD?.startsWith('broken')) throw new Error('cannot log in with ' + process.env.PASSWORD);
export default { fetch(request, env) {
  const key = new URL(request.url).pathname.split('/').at(-1);
  if (key === 'log') console.log('printed', env.PASSWORD, btoa(env.PASSWORD), env.ORDINARY);
  const value = key.endsWith('_FILE') && env[key] ? readFileSync(env[key]) : env[key];
  const hash = value === undefined ? 'unset' : createHash('sha256').update(value).digest('hex');
  return Response.json({ hash, version: env.VERSION, path: key.endsWith('_FILE') ? env[key] : undefined });
} };`;

export interface Report {
  readonly hash: string;
  readonly version?: string;
  readonly path?: string;
}

export const hashOf = (value: string | Uint8Array): string =>
  createHash('sha256').update(value).digest('hex');

export async function reportOf(
  { view }: TestCluster,
  address: string,
  key: string,
  plane = 0,
): Promise<Report> {
  const { status, body } = await http(`${view.dataPlanes[plane]?.url}/function/${address}/${key}`);
  if (status !== 200) throw new Error(`${address}: ${status} ${body}`);
  return JSON.parse(body) as Report;
}

export function clientOf(cluster: TestCluster, token: string | undefined = cluster.token): ApiClient {
  return new ApiClient({ servers: cluster.view.replicas.map(({ grpc }) => grpc), token, timeoutMs: 60_000 });
}

/** Runs `baton secret set` with the value on standard input. */
export function setSecret({ dir }: TestCluster, value: string | Uint8Array, ...args: string[]): Promise<Ran> {
  const argv = ['--no-warnings', batonProgram(), 'secret', 'set', ...args, '--dir', dir];
  return new Promise((resolve) => {
    const env = { ...process.env, NODE_EXTRA_CA_CERTS: '' };
    const child = execFile(process.execPath, argv, { env }, (error, stdout, stderr) =>
      resolve({ code: error === null ? 0 : Number(error.code), stdout, stderr }),
    );
    child.stdin?.on('error', () => undefined).end(value);
  });
}
