/** A database at the switch, and the code of its functions. A fault refuses connections to one of its ports, and drops those to the other. */
import { once } from 'node:events';
import { createServer } from 'node:net';
import { SWITCH_ADDRESS } from '../../cluster/testbed/hosts/host-testbed.ts';
import type { HostMachine } from '../../cluster/testbed/hosts/machine.ts';
import { shell } from '../../cluster/testbed/hosts/shell.ts';

export const DATABASE_PORTS = { refused: 5_432, dropped: 5_433 } as const;

/** It connects for each request, and responds with 500 after an error or 3 s. With `EAGER`, it also connects while it loads, without a timeout. */
export const DATABASE_CLIENT: string = `import { once } from 'node:events';
import { connect } from 'node:net';
async function query(signal) {
  const socket = connect(Number(process.env.DATABASE_PORT), '${SWITCH_ADDRESS}');
  await once(socket, 'connect', { signal }).finally(() => socket.destroy());
}
if (process.env.EAGER) await query();
export default () => query(AbortSignal.timeout(3000)).then(() => new Response('ok'), () => new Response('', { status: 500 }));
`;

export async function startDatabase(): Promise<void> {
  for (const port of Object.values(DATABASE_PORTS))
    await once(createServer((socket) => socket.destroy()).listen(port, SWITCH_ADDRESS), 'listening');
}

/** This process is in the switch's network namespace. @returns the repair, which returns evidence of the fault */
export async function shutOut(hosts: readonly HostMachine[]): Promise<() => Promise<string>> {
  const rule = `add rule ip database input ip saddr { ${hosts.map(({ address }) => address).join()} } tcp dport`;
  const commands = [
    'add table ip database',
    'add chain ip database input { type filter hook input priority 0; }',
    `${rule} ${DATABASE_PORTS.refused} counter reject with tcp reset`,
    `${rule} ${DATABASE_PORTS.dropped} counter drop`,
  ];
  await shell(['env'], `nft '${commands.join('; ')}'`);
  return async () => {
    const table = await shell(['env'], 'nft list table ip database; nft delete table ip database');
    const [refused, dropped] = Array.from(table.matchAll(/packets (\d+)/g), ([, count]) => Number(count));
    if (!refused || !dropped) throw new Error('the fault stopped no connection');
    return `refused ${refused} packets, and dropped ${dropped}`;
  };
}
