/** Identifies the present boot of this machine. */
import { spawnSync } from 'node:child_process';
import { textOf } from './kernel-files.ts';

let ofMac: string | undefined;

/** Empty if the system has no such id. */
export function bootId(): string {
  if (process.platform !== 'darwin') return textOf('/proc/sys/kernel/random/boot_id').trim();
  if (ofMac !== undefined) return ofMac;
  const env = { PATH: `${process.env['PATH'] || '/usr/bin'}:/usr/sbin` };
  const { status, stdout } = spawnSync('sysctl', ['-n', 'kern.bootsessionuuid'], { env, encoding: 'utf8' });
  ofMac = status === 0 ? stdout.trim() : '';
  return ofMac;
}
