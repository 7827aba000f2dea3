/**
 * Real pipes for a process without a jail. Node's own are sockets, which Linux does not open as `/dev/stdout`
 * (ENXIO of open(2)).
 */
import type { ChildProcess, StdioOptions } from 'node:child_process';
import { closeSync } from 'node:fs';
import { Socket } from 'node:net';
import { checked, CLOSE_ON_EXEC, libc } from '../jail/kernel/libc.ts';

/** False on other systems, which open sockets too, and where the addon cannot be loaded. */
export function canMakePipes(): boolean {
  try {
    return process.platform === 'linux' && libc() !== undefined;
  } catch {
    return false;
  }
}

export function spawnWithPipes(
  hasInput: boolean,
  start: (stdio: StdioOptions) => ChildProcess,
): ChildProcess {
  const ours: Socket[] = [];
  const theirs: number[] = [];
  const pipe = (isInput: boolean): { readonly near: Socket; readonly far: number } => {
    const ends = new Int32Array(2);
    checked('create a pipe', libc().pipe2(ends, CLOSE_ON_EXEC));
    // A pipe is read at its first end.
    const [fd = -1, far = -1] = isInput ? ends.toReversed() : ends;
    const near = new Socket({ fd, readable: !isInput, writable: isInput });
    ours.push(near);
    theirs.push(far);
    return { near, far };
  };
  try {
    const [stdin, stdout, stderr] = [hasInput ? pipe(true) : undefined, pipe(false), pipe(false)];
    const child = start([stdin?.far ?? 'ignore', stdout.far, stderr.far]);
    return Object.assign(child, { stdin: stdin?.near ?? null, stdout: stdout.near, stderr: stderr.near });
  } catch (error) {
    for (const socket of ours) socket.destroy();
    throw error;
  } finally {
    for (const fd of theirs) closeSync(fd);
  }
}
