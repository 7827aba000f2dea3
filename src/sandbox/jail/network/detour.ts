/**
 * Makes the stand-in host of a network trial appear behind the interface of the default route, since a
 * firewall's rules may name that interface. Packets for the stand-in pass all rules as if they left there,
 * and are diverted just before they would. Its responses are injected as if they arrived there.
 */
import { connect } from 'node:net';
import { quoted, type Keeper } from '../keeper.ts';
import { DEFAULT_ROUTES } from './scripts.ts';

const CONNECT_S = 3;

/** Another host, in a network namespace at the end of a veth pair. */
export interface StandIn {
  /** This host's end of the pair, and its address. */
  readonly link: string;
  readonly near: string;
  /** A process in the stand-in's namespace. */
  readonly pid: number;
  readonly port: number;
  /** An address of the stand-in that is routed to the pair. */
  readonly far: string;
  /** One that has no route of its own. */
  readonly outside: string;
}

/** Of both ends of the pair, so that neither needs ARP to address the other. */
export const STAND_IN_MAC = '02:00:c6:13:00:01';

/**
 * Diverts the packets for `outside` until the keeper ends. That needs Linux 5.16, `tc` and an Ethernet
 * interface.
 * @param sandbox the address and the interface of the trial's sandbox
 * @returns whether this host itself reaches the stand-in that way. If it does and the sandbox does not, a
 *   firewall tells them apart
 */
export async function divert(
  keeper: Keeper,
  standIn: StandIn,
  sandbox: { readonly address: string; readonly link: string },
): Promise<boolean> {
  const { link, outside, port } = standIn;
  const interfaceOf = async (query: string): Promise<string | undefined> =>
    / dev (\S+)/.exec(await keeper.run(`ip route get ${query}`))?.[1];
  try {
    const exit = await interfaceOf(outside);
    const ofSandbox = await interfaceOf(`${outside} from ${sandbox.address} iif ${sandbox.link}`);
    const exits = (await keeper.run(DEFAULT_ROUTES)).split('\n');
    if (exit === undefined || exit !== ofSandbox || !exits.includes(exit)) return false;
    await keeper.atEnd(`nft delete table netdev ${link}`);
    await keeper.run(detour(standIn, exit));
    return (await connectionError(outside, port)) === undefined;
  } catch {
    return false;
  }
}

/** Connects from this host. Undefined: the server has accepted. */
export function connectionError(host: string, port: number): Promise<string | undefined> {
  const socket = connect({ host, port });
  return new Promise<string | undefined>((resolve) => {
    socket.on('error', ({ code, message }: NodeJS.ErrnoException) => resolve(code ?? message));
    socket.on('connect', () => resolve(undefined));
    // If this process was only slow, it sees the connection before it gives up.
    socket.setTimeout(CONNECT_S * 1_000, () => setImmediate(resolve, `no response in ${CONNECT_S} s`));
  }).finally(() => socket.destroy());
}

function detour({ link, near, pid, outside }: StandIn, exit: string): string {
  const inside = `ip addr add ${outside} dev eth0 && ip route add default via ${near} &&
ip neigh replace ${near} lladdr ${STAND_IN_MAC} dev eth0`;
  const table = `table netdev ${link} {
  chain divert {
    type filter hook egress device "${exit}" priority 0
    ip daddr ${outside} ether daddr set ${STAND_IN_MAC} fwd to "${link}"
  }
}`;
  return `nsenter --target ${pid} --net sh -c ${quoted(inside)} &&
tc qdisc add dev ${link} ingress &&
tc filter add dev ${link} ingress protocol ip u32 match ip src ${outside} action mirred ingress redirect dev ${quoted(exit)} &&
printf '%s\\n' ${quoted(table)} | nft -f -`;
}
