/** Shell scripts for the sandboxes' networks. They run among the keeper's mounts. */
import { stopForwarding } from './network-forwarding.ts';
import { GATEWAY, GATEWAY_MAC, INTERFACE, SANDBOXES, addressOf, macOf } from './network-addresses.ts';

/** Where `ip netns` has the namespaces (ip-netns(8)); the keeper mounts a folder of its own there. */
export const NAMESPACES = '/run/netns';
const SETTINGS = '/proc/sys/net';

/** Writes the programs that are missing. */
export const MISSING_PROGRAMS: string = `for program in ip nft flock; do command -v $program >/dev/null || echo $program; done`;

/** Writes the routes of other programs into the sandboxes' range. */
export const FOREIGN_ROUTES: string = `ip route show root ${SANDBOXES} | grep -v ' dev ${INTERFACE}' || true`;

/**
 * Loads the worker's table. Its owner reads from a pipe that the keeper holds open. When the keeper has ended, in whatever way, the
 * interfaces of its sandboxes are deleted, and their forwarding is taken back; only then do the rules end with their owner.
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
  } | nft -i >${folder}/.said 2>&1 &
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

/** For the keeper's end: it waits for all that, because a service manager kills what is left after the worker. */
export const UNLOAD_RULES = 'exec 8>&-; wait';

/**
 * Makes a namespace for each port, connected to the host by a pair of interfaces. Neither side has to ask for the other's address. If one
 * fails, because another program has an interface of that name, none is left.
 */
export function makeNetworks(ports: readonly number[], group: number): string {
  const outside = ports.flatMap((port) => [
    `netns add ${port}`,
    `link add ${INTERFACE}${port} address ${GATEWAY_MAC} group ${group} type veth peer name eth0 address ${macOf(port)} netns ${port}`,
    `link set ${INTERFACE}${port} up`,
    `addr add ${GATEWAY} peer ${addressOf(port)} scope link dev ${INTERFACE}${port}`,
    `neigh add ${addressOf(port)} lladdr ${macOf(port)} dev ${INTERFACE}${port} nud permanent`,
  ]);
  return `set -e
trap '${unmount(ports)}' EXIT
ip -batch - <<'END'
${outside.join('\n')}
END
${ports.map(furnish).join('\n')}
trap - EXIT`;
}

/** `route_localnet` lets packets from and to 127.0.0.1 pass, which the rules translate. Code in a sandbox is never privileged, but has all ports. */
function furnish(port: number): string {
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
exec ip -batch -' <<'END'
link set lo up
link set eth0 up
addr add ${addressOf(port)} peer ${GATEWAY} dev eth0
neigh add ${GATEWAY} lladdr ${GATEWAY_MAC} dev eth0 nud permanent
route add default via ${GATEWAY}
END`;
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
