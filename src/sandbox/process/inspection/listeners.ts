/** Where the processes of a sandbox listen, from Linux' /proc; elsewhere nowhere. */
import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { pidsWhere } from './proc.ts';

export interface Listener {
  readonly host: string;
  readonly port: number;
}

/** `sl local_address rem_address st tx:rx tr:when retrnsmt uid timeout inode …` (proc(5)); 0A is LISTEN. */
const LISTENING = /^ *\d+: ([\dA-F]+):([\dA-F]{4}) [\dA-F]+:0000 0A(?: +\S+){5} +(\d+)/gm;

export function listenersOf(sandbox: string): readonly Listener[] {
  const pids = pidsWhere((variable) => variable('BATON_SANDBOX') === sandbox);
  const sockets = new Set(pids.flatMap(descriptorsOf));
  // They all see the same network.
  const table = allListeners(pids[0] === undefined ? '/proc' : `/proc/${pids[0]}`);
  return table.filter(({ inode }) => sockets.has(`socket:[${inode}]`));
}

export function listensOnLoopbackAlone(port: number): boolean {
  const listeners = allListeners('/proc').filter((listener) => listener.port === port);
  return listeners.length > 0 && listeners.every(({ host }) => isLoopback(host));
}

export function isLoopback(host: string): boolean {
  return /^(?:127\.|localhost$|\[::1\]$|\[::ffff:7f)/.test(host);
}

export function allListeners(proc: string): (Listener & { readonly inode: string })[] {
  return ['tcp', 'tcp6'].flatMap((name) => parseListeners(read(`${proc}/net/${name}`)));
}

export function parseListeners(table: string): (Listener & { readonly inode: string })[] {
  return Array.from(table.matchAll(LISTENING), ([, address = '', port = '', inode = '']) => ({
    host: hostOf(address),
    port: Number.parseInt(port, 16),
    inode,
  }));
}

/** Words of four bytes, each in the processor's order: the least significant byte first. */
function hostOf(address: string): string {
  const words = address.match(/.{8}/g) ?? [];
  const bytes = words.flatMap((word) => [...Buffer.from(word, 'hex')].reverse());
  if (bytes.length === 4) return bytes.join('.');
  const groups = Array.from({ length: 8 }, (_, i) =>
    ((bytes[2 * i] ?? 0) * 256 + (bytes[2 * i + 1] ?? 0)).toString(16),
  );
  // The shortest form.
  return new URL(`http://[${groups.join(':')}]`).hostname;
}

function descriptorsOf(pid: number): string[] {
  try {
    const folder = `/proc/${pid}/fd`;
    return readdirSync(folder).map((name) => readlinkSync(`${folder}/${name}`));
  } catch {
    // It has ended, or belongs to another user.
    return [];
  }
}

function read(file: string): string {
  try {
    return readFileSync(file, 'latin1');
  } catch {
    return '';
  }
}
