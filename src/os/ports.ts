/**
 * Tests whether a port is free. On Linux, a listener on all addresses collides with one on a single address.
 * macOS allows both, and gives the connections to the second (https://github.com/nodejs/node/issues/14618),
 * so each address needs a probe of its own.
 */
import { createServer } from 'node:net';
import { networkInterfaces } from 'node:os';

const WILDCARDS = ['0.0.0.0', '::'];

/**
 * Whether a server can listen there, without losing connections to another program or taking them from it.
 */
export async function isPortFree(host: string, port: number): Promise<boolean> {
  if ((await listenFailure(host, port)) !== undefined) return false;
  // Any other failure means that this machine lacks the address.
  for (const other of overlapping(host))
    if (other !== host && (await listenFailure(other, port)) === 'EADDRINUSE') return false;
  return true;
}

function overlapping(host: string): readonly string[] {
  const isLinux = process.platform === 'linux';
  if (!WILDCARDS.includes(host)) return isLinux ? [] : WILDCARDS;
  // Some programs listen on `localhost`, whatever address they are given.
  const loopback = ['127.0.0.1', '::1'];
  if (isLinux) return loopback;
  const own = Object.values(networkInterfaces())
    .flatMap((addresses = []) => addresses)
    .filter(({ family, internal }) => family === 'IPv4' && !internal);
  return [...WILDCARDS, ...loopback, ...own.map(({ address }) => address)];
}

/** @returns the code of the error; undefined: one can listen there */
export function listenFailure(host: string, port: number): Promise<string | undefined> {
  return new Promise((resolve) => {
    const probe = createServer();
    probe.once('error', (error: NodeJS.ErrnoException) => resolve(error.code ?? 'unknown'));
    probe.listen({ host, port, exclusive: true }, () => probe.close(() => resolve(undefined)));
  });
}
