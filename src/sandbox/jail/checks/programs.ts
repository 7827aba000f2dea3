/** The programs of the host that jails and container images need, and the packages that have them. */
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { basename } from 'node:path';

export const TIMEOUT_S = 30;
export const TIMED_OUT: string = `did not finish in ${TIMEOUT_S} s`;
/** The errors of a host that is short of time, memory or processes. They say nothing about its abilities. */
const OVERLOAD =
  /did not finish in|SIGKILL|EAGAIN|ENOMEM|EMFILE|ENFILE|cannot fork|cannot allocate memory|temporarily unavailable|timed out/i;
/** Enough for the routes of a large container network. */
const OUTPUT_BYTES = 64 << 20;
const ENVIRONMENT = { PATH: `${process.env['PATH'] ?? ''}:/usr/sbin:/sbin` };

/** By package manager: its file, its command, and packages that are not named like their program. */
const MANAGERS = [
  {
    file: '/usr/bin/apt-get',
    command: 'apt-get install',
    names: {
      unshare: 'util-linux',
      nsenter: 'util-linux',
      setpriv: 'util-linux',
      ip: 'iproute2',
      nft: 'nftables',
    },
  },
  {
    file: '/usr/bin/dnf',
    command: 'dnf install',
    names: {
      unshare: 'util-linux',
      nsenter: 'util-linux',
      setpriv: 'util-linux',
      ip: 'iproute',
      nft: 'nftables',
    },
  },
  {
    file: '/sbin/apk',
    command: 'apk add',
    names: { unshare: 'util-linux-misc', nsenter: 'util-linux-misc', ip: 'iproute2', nft: 'nftables' },
  },
] as const;

export interface Ran {
  readonly isOk: boolean;
  readonly output: string;
}

/** The output of a failure is never empty. */
export function run(file: string, ...args: readonly string[]): Promise<Ran> {
  return new Promise((resolve) => {
    const options = {
      env: ENVIRONMENT,
      timeout: TIMEOUT_S * 1_000,
      killSignal: 'SIGKILL',
      maxBuffer: OUTPUT_BYTES,
    } as const;
    execFile(file, args, options, (error, stdout, stderr) => {
      const output = `${stdout}${stderr}`.trim();
      if (error === null) resolve({ isOk: true, output });
      else if (error.code === 'ENOENT') resolve({ isOk: false, output: `${file} is not installed` });
      else if (error.killed === true) resolve({ isOk: false, output: `${file} ${TIMED_OUT}` });
      else resolve({ isOk: false, output: output || `${file} failed: ${error.signal ?? error.code ?? '?'}` });
    });
  });
}

export function isInconclusive(error: string): boolean {
  return OVERLOAD.test(error);
}

/** BusyBox has small versions of some, which do not know the flag, nor what jails need of them. */
export function versionOf(program: string): Promise<Ran> {
  return run(program, program === 'ip' ? '-V' : '--version');
}

/** The command that installs them here. */
export function installing(programs: readonly string[]): string {
  const manager = MANAGERS.find(({ file }) => existsSync(file));
  const names: Readonly<Record<string, string>> = manager?.names ?? {};
  const packages = programs.map((program) => names[program] ?? basename(program));
  return [manager?.command ?? 'install', ...new Set(packages)].join(' ');
}
