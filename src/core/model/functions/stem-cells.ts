/**
 * Decides which sandboxes can begin in a stem cell: a Node process that a worker has booted in advance, and
 * into which a start loads a JavaScript handler.
 */
import type { SandboxSpec } from '../function.ts';

/**
 * Node, V8, libuv, ICU, OpenSSL and the dynamic linker read these when the process starts
 * (https://nodejs.org/docs/latest-v20.x/api/cli.html#environment-variables). NODE_ENV and NODE_CONFIG are
 * read by packages.
 */
const READ_AT_START = /^(?:NODE_(?!ENV$|CONFIG)|LANG|LC_|UV_|ICU_|SSL_CERT_|OPENSSL_|LD_|MALLOC_|GLIBC_)/;

/**
 * Whether a process that has started already would do without the function's own Node, its volumes, or some
 * of its variables.
 */
export function needsFreshProcess({ interpreter, volumes, env }: SandboxSpec): boolean {
  return (
    interpreter !== undefined || volumes !== undefined || env.some(({ name }) => READ_AT_START.test(name))
  );
}

/** Whether the sandboxes that serve a revision's requests begin in stem cells. */
export function takesStemCells(spec: SandboxSpec): boolean {
  return spec.runtime === 'javascript' && spec.clone !== true && !needsFreshProcess(spec);
}
