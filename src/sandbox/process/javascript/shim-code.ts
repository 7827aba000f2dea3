/**
 * V8's compiled code for the runtime of JavaScript sandboxes. A process without users' code writes it, so no
 * function can put code into another.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { WRITE_CODE } from '../../../runtime/protocol.ts';
import { compileCacheFiles } from './compile-caches.ts';
import { channelOf, Shim } from './shim-channel.ts';
import { SHIM, shimArgv } from './stem-cells.ts';

const TIMEOUT_MS = 30_000;
/**
 * Relative to the sample's directory, whose path may be too long for a socket. So the sample calls itself.
 */
const SOCKET = 'http';
const MODULE = 'sample.mjs';
const REQUESTS =
  'GET / HTTP/1.1\r\nhost: sample\r\nx-call-id: 1\r\n\r\n' +
  'GET / HTTP/1.1\r\nhost: sample\r\naccept: application/json\r\nconnection: close\r\n\r\n';
const SAMPLE = `import { once } from 'node:events';
import { connect } from 'node:net';
export default {
  fetch: ({ method, url, headers }) =>
    headers.get('accept') ? Response.json({ method, url }) : new Response('text', { headers: { vary: 'accept' } }),
};
export function afterResume() {
  const caller = connect({ path: '${SOCKET}' }).resume();
  caller.write(${JSON.stringify(REQUESTS)});
  return once(caller, 'close');
}`;

/**
 * V8 compiles a function at its first call, so the process first warms up, and starts, serves and drains a
 * sample handler.
 * @returns false: the file is not usable, and sandboxes compile the runtime
 */
export async function writeShimCode(path: string): Promise<boolean> {
  // From its sources the shim has no loader.
  if (!SHIM.endsWith('.cjs')) return false;
  const [node = '', ...args] = shimArgv(SHIM);
  const directory = `${path}.sample`;
  try {
    rmSync(path, { force: true });
    rmSync(directory, { recursive: true, force: true });
    mkdirSync(directory);
    writeFileSync(join(directory, MODULE), SAMPLE);
    const child = spawn(node, args, {
      env: { [WRITE_CODE]: path },
      stdio: ['ignore', 'ignore', 'ignore', 'pipe'],
      timeout: TIMEOUT_MS,
    });
    const shim = new Shim(child, channelOf(child));
    await shim.booted;
    const exited = once(child, 'exit');
    await Promise.race([serveSample(shim, directory), exited]);
    shim.send({ kind: 'drain', isInUse: false, withinMs: TIMEOUT_MS, graceMs: TIMEOUT_MS });
    const [code] = (await exited) as [number | null];
    rmSync(directory, { recursive: true });
    return code === 0;
  } catch {
    return false;
  }
}

/** If this fails, the code still covers the warm-up. */
async function serveSample(shim: Shim, directory: string): Promise<void> {
  shim.send({
    kind: 'start',
    module: join(directory, MODULE),
    directory,
    listen: { path: SOCKET },
    compileCache: compileCacheFiles(join(directory, SOCKET)),
    env: { BATON_URL: 'http://sample.invalid' },
    secretFiles: [],
    isLimited: false,
    function: 'sample',
    sandbox: 'sample',
    generation: 0,
  });
  if ((await shim.answered).kind === 'ready') await shim.inspect('afterResume');
}
