/** Shell scripts for the sandboxes' networks. They run among the keeper's mounts. */
import type { HostPorts } from '../../lib/host-ports.ts';
import { stopForwarding } from './network-forwarding.ts';
import { GATEWAY_MAC, INTERFACE, macOf, type Addresses } from './network-addresses.ts';
import { localhostRules } from './network-localhost.ts';

/** Where `ip netns` has the namespaces (ip-netns(8)); the keeper mounts a folder of its own there. */
export const NAMESPACES = '/run/netns';
const SETTINGS = '/proc/sys/net';

/** Writes the programs that are missing. */
export const MISSING_PROGRAMS: string = `for program in ip nft flock; do command -v $program >/dev/null || echo $program; done`;

export const ROUTES = 'ip -4 route show table all';

/** Writes the interfaces that have a default route, in any table. */
export const DEFAULT_ROUTES: string = `ip -4 route show table all exact 0/0 | grep -o ' dev [^ ]*' | cut -c6- | sort -u`;

/** Fails if the kernel lacks a part of the rules for localhost. */
export function tryLocalhost(addresses: Addresses, ports: HostPorts): string {
  return `unshare --net sh -c 'ip link add eth0 type veth peer name eth1 && nft -f -' <<'END'
${localhostRules(addresses, addresses.gateway, ports)}
END`;
}

/**
 * Loads the worker's table. Its owner reads from a pipe that the keeper holds open. When the keeper has ended, in whatever way, the
 * interfaces of its sandboxes are deleted, and their forwarding is taken back; only then do the rules end with their owner.
 * `nft -i` writes a history file to $HOME.
 */
export function loadRules(table: string, groups: readonly number[], rules: string): string {
  const folder = NAMESPACES;
  return `mkdir -p ${folder} && mount -t tmpfs -o mode=755 tmpfs ${folder} && mkfifo ${folder}/.held &&
cat >${folder}/.rules <<'END' && {
${rules}END
  {
    echo 'include "${folder}/.rules"'
    cat ${folder}/.held
    { ${groups.map((group) => `ip link delete group ${group}`).join('; ')}; ${stopForwarding(table)}; } >/dev/null 2>&1
  } | HOME=${folder} nft -i >${folder}/.said 2>&1 &
  exec 8>${folder}/.held
  tries=0
  until nft list tables | grep -qx 'table inet ${table}'; do
    tries=$((tries + 1))
    if [ $tries = 200 ] || grep -q Error ${folder}/.said; then grep Error ${folder}/.said; break; fi
    sleep 0.05
  done
  nft list tables | grep -qx 'table inet ${table}'
}`;
}

/** Only the table's owner can change it. The change takes effect a moment later. @param commands one line for nft, quoted for the shell */
export function changeRules(commands: string): string {
  return `printf '%s\\n' ${commands} >&8`;
}

export interface NetworkPlan {
  readonly addresses: Addresses;
  readonly group: number;
  /** Undefined: the kernel lacks a part of the rules for localhost. */
  readonly hostPorts: HostPorts | undefined;
}

/** For the keeper's end: it waits for all that, because a service manager kills what is left after the worker. */
export const UNLOAD_RULES = 'exec 8>&-; wait';

/**
 * Makes a namespace for each port, connected to the host by a pair of interfaces. Neither side has to ask for the other's address. If one
 * fails, because another program has an interface of that name, none is left.
 */
export function makeNetworks(ports: readonly number[], plan: NetworkPlan): string {
  const { addresses, group } = plan;
  const outside = ports.flatMap((port) => [
    `netns add ${port}`,
    `link add ${INTERFACE}${port} address ${GATEWAY_MAC} group ${group} type veth peer name eth0 address ${macOf(port)} netns ${port}`,
    `link set ${INTERFACE}${port} up`,
    `addr add ${addresses.gateway} peer ${addresses.of(port)} scope link dev ${INTERFACE}${port}`,
    `neigh add ${addresses.of(port)} lladdr ${macOf(port)} dev ${INTERFACE}${port} nud permanent`,
  ]);
  return `set -e
trap '${unmount(ports)}' EXIT
ip -batch - <<'END'
${outside.join('\n')}
END
${ports.map((port) => furnish(port, plan)).join('\n')}
trap - EXIT`;
}

/** `route_localnet` lets packets from and to 127.0.0.1 pass, which the rules translate. Code in a sandbox is never privileged, but has all ports. */
function furnish(port: number, { addresses, hostPorts }: NetworkPlan): string {
  const [own, { gateway }] = [addresses.of(port), addresses];
  const lastPrograms = hostPorts === undefined ? 'exec ip -batch -' : 'ip -batch - && exec nft -f - <&3';
  return `cd ${SETTINGS}/ipv4/conf/${INTERFACE}${port}
echo 1 >forwarding
echo 1 >route_localnet
[ ! -d ${SETTINGS}/ipv6 ] || echo 1 >${SETTINGS}/ipv6/conf/${INTERFACE}${port}/disable_ipv6
nsenter --net=${NAMESPACES}/${port} sh -c '
cd ${SETTINGS}
echo 1 >ipv4/conf/eth0/route_localnet
echo 0 >ipv4/ip_unprivileged_port_start
echo 0 2147483647 >ipv4/ping_group_range
[ ! -d ipv6 ] || echo 1 >ipv6/conf/eth0/disable_ipv6
${lastPrograms}' <<'END' 3<<'RULES'
link set lo up
link set eth0 up
addr add ${own} peer ${gateway} dev eth0
neigh add ${gateway} lladdr ${GATEWAY_MAC} dev eth0 nud permanent
route add default via ${gateway}
END
${hostPorts === undefined ? '' : localhostRules(addresses, own, hostPorts)}
RULES`;
}

/** @param group of no other interfaces: deleted as one, they cost the kernel as much as a single one */
export function removeNetworks(ports: readonly number[], group: number): string {
  return `ip -force -batch - 2>/dev/null <<'END'
${ports.map((port) => `link set ${INTERFACE}${port} group ${group}`).join('\n')}
link delete group ${group}
END
${unmount(ports)}`;
}

/** The kernel removes a namespace's interfaces with it (network_namespaces(7)). */
function unmount(ports: readonly number[]): string {
  const paths = ports.map((port) => `${NAMESPACES}/${port}`).join(' ');
  return `umount -l ${paths} 2>/dev/null; rm -f ${paths}`;
}

export function moveToGroup(port: number, group: number): string {
  return `ip link set ${INTERFACE}${port} group ${group}`;
}
