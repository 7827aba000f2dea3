/** The ports that have connections, from Linux' /proc; elsewhere none. */
import { readFile } from 'node:fs/promises';

/** `half-closed`: all callers have left, but the program has not closed its side, and may still work on a request. */
export type PortUse = 'connected' | 'half-closed';

/** `sl local_address rem_address st …`, in hexadecimal; 01 is ESTABLISHED, also before the program has accepted it, and 08 is CLOSE_WAIT. */
const OPEN = /^ *\d+: [\dA-F]+:([\dA-F]{4}) [\dA-F]+:[\dA-F]{4} (01|08) /gm;

/** @param proc `/proc`, or a process' folder in it: the network that it sees */
export async function connectedPorts(proc: string): Promise<ReadonlyMap<number, PortUse>> {
  const ports = new Map<number, PortUse>();
  for (const name of ['tcp', 'tcp6']) {
    const table = await readFile(`${proc}/net/${name}`, 'latin1').catch(() => '');
    for (const [, hex = '', state] of table.matchAll(OPEN)) {
      const port = Number.parseInt(hex, 16);
      ports.set(port, state === '01' ? 'connected' : (ports.get(port) ?? 'half-closed'));
    }
  }
  return ports;
}
