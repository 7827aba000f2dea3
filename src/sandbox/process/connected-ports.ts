/** The ports that have connections, from Linux' /proc; elsewhere none. */
import { readFile } from 'node:fs/promises';

/** `sl local_address rem_address st …`, in hexadecimal; 01 is ESTABLISHED, also before the program has accepted it. */
const ESTABLISHED = /^ *\d+: [\dA-F]+:([\dA-F]{4}) [\dA-F]+:[\dA-F]{4} 01 /gm;

/** @param proc `/proc`, or a process' folder in it: the network that it sees */
export async function connectedPorts(proc: string): Promise<ReadonlySet<number>> {
  const ports = new Set<number>();
  for (const name of ['tcp', 'tcp6']) {
    const table = await readFile(`${proc}/net/${name}`, 'latin1').catch(() => '');
    for (const [, port = ''] of table.matchAll(ESTABLISHED)) ports.add(Number.parseInt(port, 16));
  }
  return ports;
}
