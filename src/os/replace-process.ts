/** execve(2), with the descriptors that the next program needs. */
import { readFileSync } from 'node:fs';
import { BatonError } from '../lib/errors.ts';
import { loadKoffi } from './koffi.ts';

const F_SETFD = 2;
/** As a shell writes it for `<(command)`. */
const DESCRIPTOR_PATH = /\/(?:dev|proc\/self)\/fd\/(\d+)$/;

type Fcntl = (fd: number, command: number, value: number) => number;

/** Node has set FD_CLOEXEC on the descriptors that it inherited. */
function keepOpen(descriptors: readonly number[]): void {
  for (const fd of descriptors)
    (loadKoffi().load(null).func('int fcntl(int, int, int)') as Fcntl)(fd, F_SETFD, 0);
}

/** Node has removed the channel's variables from `process.env`. Linux still has the initial environment. */
function keepChannel(): void {
  const initial = process.platform === 'linux' ? readFileSync('/proc/self/environ', 'utf8').split('\0') : [];
  const valueOf = (name: string): string | undefined =>
    initial.find((entry) => entry.startsWith(`${name}=`))?.slice(name.length + 1);
  const fd = valueOf('NODE_CHANNEL_FD');
  // A worker of node:cluster has already registered with its primary.
  if (fd === undefined || valueOf('NODE_UNIQUE_ID') !== undefined)
    throw new BatonError('unsupported', 'the IPC channel to the parent process would close');
  keepOpen([Number(fd)]);
  process.env['NODE_CHANNEL_FD'] = fd;
  process.env['NODE_CHANNEL_SERIALIZATION_MODE'] = valueOf('NODE_CHANNEL_SERIALIZATION_MODE') ?? 'json';
}

/**
 * The program keeps the pid, the environment, the standard streams, the IPC channel and the descriptors that
 * its arguments name.
 * @throws if this platform cannot do that
 */
export function replaceProcess(file: string, args: readonly string[]): never {
  if (process.channel !== undefined) keepChannel();
  keepOpen(args.flatMap((arg) => DESCRIPTOR_PATH.exec(arg)?.[1] ?? []).map(Number));
  process.execve?.(file, [file, ...args], process.env);
  throw new BatonError('unsupported', `${process.platform} cannot replace a process`);
}
