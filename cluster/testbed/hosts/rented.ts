/**
 * The layout of rented servers. Each host has a public interface with IPv4 and IPv6, and one on a private
 * network that the switch does not reach. It has a name on each network. Both names have two addresses, and
 * the one that resolvers put first never responds.
 */
import { join } from 'node:path';
import { shellWord } from '../../../src/hosting/host/paths.ts';
import { NETWORK, PRIVATE_NETWORK, SWITCH_ADDRESS } from './switch.ts';

/** For documentation (RFC 3849). */
const IPV6_NETWORK = '2001:db8:';

export interface RentedPlace {
  readonly publicName: string;
  readonly privateName: string;
  readonly privateAddress: string;
  readonly ipv6Address: string;
  /** Its lines in /etc/hosts. */
  readonly records: readonly string[];
  /** Runs on the host once its links are up. */
  readonly bootScript: string;
}

export function rentedPlace(name: string, number: number): RentedPlace {
  const publicName = `${name}.example.com`;
  const privateName = `${name}.internal.example.com`;
  const privateAddress = `${PRIVATE_NETWORK}.${number}`;
  const ipv6Address = `${IPV6_NETWORK}:${number}`;
  return {
    publicName,
    privateName,
    privateAddress,
    ipv6Address,
    records: [
      `${IPV6_NETWORK}:dead:${number} ${publicName} ${privateName}`,
      `${NETWORK}.${number} ${publicName}`,
      `${privateAddress} ${privateName}`,
    ],
    bootScript: `ip address add ${ipv6Address}/64 dev eth0 nodad; ip route add default via ${SWITCH_ADDRESS}`,
  };
}

/**
 * Runs at the switch before the hosts boot, which inherit its mounts. Other names are for a name server at
 * the switch's address.
 */
export function rentedSwitchScript(directory: string, places: readonly RentedPlace[]): string {
  const files = {
    hosts: ['127.0.0.1 localhost', ...places.flatMap(({ records }) => records)],
    'resolv.conf': [`nameserver ${SWITCH_ADDRESS}`],
  };
  const mounts = Object.entries(files).map(([name, lines]) => {
    const path = shellWord(join(directory, name));
    return `printf '%s\\n' ${lines.map(shellWord).join(' ')} >${path}; mount --bind ${path} /etc/${name}`;
  });
  return [`ip address add ${IPV6_NETWORK}:100/64 dev br0 nodad`, ...mounts].join('\n');
}
