/** The load of test/hosts, in a process on the machines' network. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import type { LoadReport } from '../hosts/load.ts';
import { plugIn } from './network.ts';

export interface RemoteLoad {
  add(address: string, servername?: string): Promise<void>;
  remove(address: string): Promise<void>;
  finish(): Promise<LoadReport>;
}

export async function startLoad(from: string, name: string, ca: string): Promise<RemoteLoad> {
  const script = fileURLToPath(new URL('inside/load.ts', import.meta.url));
  const node = [process.execPath, ...process.execArgv, script, name, ca];
  const child = spawn('nsenter', [`--net=${await plugIn(from)}`, ...node], {
    stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
  });
  await once(child, 'message');
  const ask = async <T>(...message: readonly string[]): Promise<T> => {
    child.send(message);
    return ((await once(child, 'message')) as [T])[0];
  };
  return {
    add: (address, servername = '') => ask('add', address, servername),
    remove: (address) => ask('remove', address),
    finish: () => ask('finish'),
  };
}
