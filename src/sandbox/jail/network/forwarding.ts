/**
 * Forwarding for sandboxes on a host that does not forward. A packet from outside is forwarded if the
 * interface that it comes in by does (ip-sysctl, conf/interface/forwarding), so these are switched on, and
 * rules keep the host from becoming a router for others. Within a second, it follows a new interface, one
 * that NetworkManager resets, and `net.ipv4.ip_forward=1`. It never changes IPv6 routing.
 *
 *   NF1  an interface that forwards for sandboxes only is named in a set `uplinks` on the host: in the table
 *        of each worker, which outlives a flush of all rules, and in one of all workers, which outlives them
 *        if all their processes are killed at once.
 */
import { quoted } from '../keeper.ts';
import { INTERFACE } from './addresses.ts';

const SHARED = `${INTERFACE}forwarding`;
const SETTINGS = '/proc/sys/net/ipv4';

/**
 * Refuses IPv4 packets that are not for a sandbox, unless another program has translated them or accepted
 * their connection.
 */
export function routerRules(uplinks: readonly string[]): string {
  const elements =
    uplinks.length === 0 ? '' : `elements = { ${uplinks.map((name) => `"${name}"`).join(', ')} };`;
  return `set uplinks { type ifname; ${elements} }
  chain refuse_others {
    type filter hook forward priority filter
    meta nfproto != ipv4 accept
    iifname != @uplinks accept
    oifname "${INTERFACE}*" accept
    ct state established,related accept
    ct status dnat accept
    reject
  }`;
}

/**
 * One worker of a host at a time: the lock is on the network namespace itself. The function writes the names
 * of all uplinks.
 */
function underLock(commands: string): string {
  return `{ flock 9 && {
uplinks() {
  for table in $(nft list tables | grep -o '${INTERFACE}.*'); do nft list set inet $table uplinks 2>/dev/null; done |
    grep -o '"[^"]*"' | tr -d '"' | sort -u
}
${commands}
}; } 9</proc/self/ns/net`;
}

/** Writes 1 if the host is a router. It starts no process. */
export const HOST_FORWARDS: string = `read -r forwards <${SETTINGS}/ip_forward; echo $forwards`;

/** Writes the names of those among these interfaces that exist and do not forward. It starts no process. */
export function notForwarding(interfaces: readonly string[]): string {
  return `for name in ${interfaces.map(quoted).join(' ')}; do
  forwards=; read -r forwards <"${SETTINGS}/conf/$name/forwarding"
  [ "$forwards" != 0 ] || echo "$name"
done 2>/dev/null`;
}

/** Writes the names of the interfaces that forward for sandboxes only. */
export const FIND_UPLINKS: string = underLock(`if [ "$(cat ${SETTINGS}/ip_forward)" = 0 ]; then
  { uplinks
    for folder in ${SETTINGS}/conf/*; do
      [ "$(cat $folder/forwarding 2>/dev/null)" = 1 ] || echo "\${folder##*/}"
    done; } | grep -vx -e all -e default -e lo -e '${INTERFACE}.*' | sort -u || true
fi`);

/** @param uplinks as found; none: the host is a router, or has no other interface */
export function startForwarding(uplinks: readonly string[]): string {
  return underLock(`nft -f - <<'END' &&
table inet ${SHARED} { }
delete table inet ${SHARED}
table inet ${SHARED} {
  ${routerRules(uplinks)}
}
END
(cd ${SETTINGS}/conf && for name in ${uplinks.map(quoted).join(' ')} ${INTERFACE}*; do { echo 1 >$name/forwarding; } 2>/dev/null || [ ! -d $name ]; done)`);
}

/**
 * For the end of the worker with this table: the last of the host switches forwarding off, unless the host
 * forwards by now.
 */
export function stopForwarding(table: string): string {
  return underLock(`if ! nft list tables | grep -v ' ${table}$' | grep -q ' ${INTERFACE}[0-9]'; then
  [ "$(cat ${SETTINGS}/ip_forward)" = 1 ] || for name in $(uplinks); do echo 0 >${SETTINGS}/conf/$name/forwarding; done
  nft delete table inet ${SHARED}
fi`);
}
