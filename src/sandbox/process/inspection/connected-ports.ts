/** The ports that have connections, from Linux' /proc; elsewhere none. */
import { readFile } from 'node:fs/promises';

/**
 * `half-closed`: all callers have left, but the program has not closed its side, and may still work on a
 * request.
 */
export type PortUse = 'connected' | 'half-closed';

/**
 * `sl local_address rem_address st …`, in hexadecimal; 01 is ESTABLISHED, also before the program has
 * accepted it, and 08 is CLOSE_WAIT.
 */
const OPEN = /^ *\d+: [\dA-F]+:([\dA-F]{4}) [\dA-F]+:[\dA-F]{4} (01|08) /gm;

/** @param proc `/proc`, or a process' folder in it: the network that it sees */
export async function connectedPorts(proc: string): Promise<ReadonlyMap<number, PortUse>> {
  const ports = new Map<number, PortUse>();
  for (const [, hex = '', state] of (await tablesOf(proc)).matchAll(OPEN)) {
    const port = Number.parseInt(hex, 16);
    ports.set(port, state === '01' ? 'connected' : (ports.get(port) ?? 'half-closed'));
  }
  return ports;
}

/** `sl local_address rem_address st tx_queue:rx_queue tr:when retrnsmt uid timeout inode …` (proc_net(5)). */
const ESTABLISHED =
  /^ *\d+: [\dA-F]+:([\dA-F]{4}) [\dA-F]+:([\dA-F]{4}) 01 [\dA-F]+:([\dA-F]+)(?: +\S+){4} +(\d+)/gm;

export interface ServerConnection {
  readonly isAccepted: boolean;
  readonly unreadBytes: number;
}

/**
 * The server's side of one connection.
 * @param port that the client connected to; a jail may redirect it to another
 */
export async function connectionFrom(
  proc: string,
  clientPort: number,
  port: number,
): Promise<ServerConnection | undefined> {
  const hex = (text = ''): number => Number.parseInt(text, 16);
  const rows = [...(await tablesOf(proc)).matchAll(ESTABLISHED)].filter((row) => hex(row[2]) === clientPort);
  const row = rows.find(([, local]) => hex(local) === port) ?? rows[0];
  // A connection gets its inode when it is accepted.
  return row && { isAccepted: row[4] !== '0', unreadBytes: hex(row[3]) };
}

async function tablesOf(proc: string): Promise<string> {
  const read = (name: string): Promise<string> => readFile(`${proc}/net/${name}`, 'latin1').catch(() => '');
  return (await read('tcp')) + (await read('tcp6'));
}
