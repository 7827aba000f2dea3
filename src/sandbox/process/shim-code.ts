/** V8's compiled code for the runtime of JavaScript sandboxes. A process without a function writes it, so no function can put code into another. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { WRITE_CODE } from '../../runtime/protocol.ts';
import { channelOf, Shim } from './shim-channel.ts';
import { SHIM, shimArgv } from './stem-cells.ts';

const TIMEOUT_MS = 30_000;

/** The code includes the functions that a warm-up runs. @returns false: the file is not usable, and sandboxes compile the runtime */
export async function writeShimCode(path: string): Promise<boolean> {
  // From its sources the shim has no loader.
  if (!SHIM.endsWith('.cjs')) return false;
  const [node = '', ...args] = shimArgv(SHIM);
  try {
    rmSync(path, { force: true });
    const child = spawn(node, args, {
      env: { [WRITE_CODE]: path },
      stdio: ['ignore', 'ignore', 'ignore', 'pipe'],
      timeout: TIMEOUT_MS,
    });
    const channel = channelOf(child);
    await new Shim(child, channel).booted;
    channel?.destroy();
    const [code] = (await once(child, 'exit')) as [number | null];
    return code === 0;
  } catch {
    return false;
  }
}
