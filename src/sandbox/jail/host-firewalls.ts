/** Finds the other firewalls of a host that may drop the packets of jails, and the commands that let them pass. */
import { textOf } from '../process/proc.ts';
import { INTERFACE } from './network-addresses.ts';
import { run } from './programs.ts';

/** Empty: no firewall drops packets by default. @param range of the jails */
export async function firewallCommands(range: string): Promise<readonly string[]> {
  // Listing the legacy tables would load their modules.
  const hasLegacy = textOf('/proc/net/ip_tables_names').includes('filter');
  const [chains, legacy] = await Promise.all([
    run('nft', 'list', 'chains'),
    hasLegacy ? run('iptables-legacy', '-S') : undefined,
  ]);
  return commandsFor(chains.output, legacy?.output ?? '', range);
}

/** @param chains the output of `nft list chains` @param legacy that of `iptables-legacy -S` */
function commandsFor(chains: string, legacy: string, range: string): readonly string[] {
  if (chains.includes('table inet firewalld'))
    return [`firewall-cmd --permanent --zone=trusted --add-source=${range}`, 'firewall-cmd --reload'];
  const old = Array.from(legacy.matchAll(/^-P (INPUT|FORWARD) DROP/gm), ([, chain = '']) =>
    ofIptables('iptables-legacy', chain, legacy, range),
  );
  const current = chains.split(/^(?=table )/m).flatMap((listing) => {
    const [, table] = /^table ((?:ip|inet) \S+)/.exec(listing) ?? [];
    if (table === undefined) return [];
    const dropping = listing.matchAll(/chain (\S+) \{\s*type filter hook (input|forward) [^}]*policy drop/g);
    return Array.from(dropping, ([, chain = '', hook]) => {
      if (table === 'ip filter' && chain === chain.toUpperCase())
        return ofIptables('iptables', chain, listing, range);
      const sides = hook === 'input' ? ['iifname'] : ['iifname', 'oifname'];
      return sides.map((side) => `nft 'insert rule ${table} ${chain} ${side} "${INTERFACE}*" accept'`);
    });
  });
  return [...old, ...current].flat();
}

function ofIptables(program: string, chain: string, listing: string, range: string): readonly string[] {
  if (listing.includes('ufw-user-input'))
    return chain === 'INPUT'
      ? [`ufw allow from ${range}`]
      : [`ufw route allow from ${range}`, `ufw route allow to ${range}`];
  const target = chain === 'FORWARD' && listing.includes('DOCKER-USER') ? 'DOCKER-USER' : chain;
  const sides = chain === 'INPUT' ? ['-i'] : ['-i', '-o'];
  return sides.map((side) => `${program} -I ${target} ${side} ${INTERFACE}+ -j ACCEPT`);
}
