/**
 * Databases at the switch, and the code of their functions. A fault refuses connections to one port of a
 * database, and drops those to the other.
 */
import { once } from 'node:events';
import { createServer, type AddressInfo } from 'node:net';
import { SWITCH_ADDRESS } from '../../cluster/testbed/hosts/host-testbed.ts';
import type { HostMachine } from '../../cluster/testbed/hosts/machine.ts';
import { shell } from '../../cluster/testbed/hosts/shell.ts';

/** Its two ports. */
export type Database = Readonly<Record<'refused' | 'dropped', number>>;

/**
 * It connects for each request, and responds with 500 after an error or 3 s. With `EAGER`, it also connects
 * while it loads, without a timeout.
 */
export const DATABASE_CLIENT: string = `import { once } from 'node:events';
import { connect } from 'node:net';
async function query(signal) {
  const socket = connect(Number(process.env.DATABASE_PORT), '${SWITCH_ADDRESS}');
  await once(socket, 'connect', { signal }).finally(() => socket.destroy());
}
if (process.env.EAGER) await query();
export default () => query(AbortSignal.timeout(3000)).then(() => new Response('ok'), () => new Response('', { status: 500 }));
`;

async function listen(): Promise<number> {
  const server = createServer((socket) => socket.destroy());
  await once(server.listen(0, SWITCH_ADDRESS), 'listening');
  return (server.address() as AddressInfo).port;
}

export async function startDatabase(): Promise<Database> {
  return { refused: await listen(), dropped: await listen() };
}

/**
 * This process is in the switch's network namespace.
 * @returns the repair, which returns evidence of the fault
 */
export async function shutOut(
  database: Database,
  hosts: readonly HostMachine[],
): Promise<() => Promise<string>> {
  const table = `ip database${database.refused}`;
  const rule = `add rule ${table} input ip saddr { ${hosts.map(({ address }) => address).join()} } tcp dport`;
  const commands = [
    `add table ${table}`,
    `add chain ${table} input { type filter hook input priority 0; }`,
    `${rule} ${database.refused} counter reject with tcp reset`,
    `${rule} ${database.dropped} counter drop`,
  ];
  await shell(['env'], `nft '${commands.join('; ')}'`);
  return async () => {
    const rules = await shell(['env'], `nft list table ${table}; nft delete table ${table}`);
    const [refused, dropped] = Array.from(rules.matchAll(/packets (\d+)/g), ([, count]) => Number(count));
    if (!refused || !dropped) throw new Error('the fault stopped no connection');
    return `refused ${refused} packets, and dropped ${dropped}`;
  };
}
