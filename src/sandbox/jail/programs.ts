/** The programs of the host that jails and container images need, and the packages that have them. */
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { basename } from 'node:path';

const TIMEOUT_MS = 30_000;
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

export function run(file: string, ...args: readonly string[]): Promise<Ran> {
  return new Promise((resolve) => {
    execFile(file, args, { env: ENVIRONMENT, timeout: TIMEOUT_MS }, (error, stdout, stderr) => {
      const isMissing = (error as NodeJS.ErrnoException | null)?.code === 'ENOENT';
      const output = isMissing ? `${file} is not installed` : `${stdout}${stderr}`.trim();
      resolve({ isOk: error === null, output });
    });
  });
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
