/** execve(2). Node has it from 22.15 on; on Linux, koffi provides it to earlier versions. */
import { getSystemErrorName } from 'node:util';
import { BatonError } from '../lib/errors.ts';
import { loadKoffi } from './koffi.ts';

const F_SETFD = 2;
const STANDARD_STREAMS = [0, 1, 2];

type Execve = (file: string, argv: readonly string[], env: NodeJS.ProcessEnv) => never;
type CFunction = (...args: readonly unknown[]) => number;

/** The program keeps the pid, the environment and the standard streams. @throws if this platform cannot do that */
export function replaceProcess(file: string, args: readonly string[]): never {
  if (process.channel !== undefined)
    throw new BatonError('unsupported', 'the IPC channel to the parent process would close');
  (process as { execve?: Execve }).execve?.(file, [file, ...args], process.env);
  const koffi = loadKoffi();
  const libc = koffi.load(null);
  const fcntl = libc.func('int fcntl(int, int, int)') as CFunction;
  const execv = libc.func('int execv(const char *, const char **)') as CFunction;
  // Node has set FD_CLOEXEC on them.
  for (const fd of STANDARD_STREAMS) fcntl(fd, F_SETFD, 0);
  execv(file, [file, ...args, null]);
  throw new BatonError('io', `cannot execute ${file}: ${getSystemErrorName(-koffi.errno())}`);
}
