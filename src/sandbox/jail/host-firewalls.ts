/** Finds the other firewalls of a host that may drop the packets of jails, and the commands that let them pass. */
import { textOf } from '../../os/kernel-files.ts';
import { INTERFACE } from './network-addresses.ts';
import { run } from './programs.ts';

const DROPPING = /chain (\S+) \{\s*type filter hook (input|forward) [^}]*policy drop/g;
const LEGACY_DROPPING = /^-P (INPUT|FORWARD) DROP/gm;
const FIREWALLD = 'inet firewalld';

/** The output of `nft list chains`, and that of `iptables-legacy -S`. */
async function listings(): Promise<{ readonly chains: string; readonly legacy: string }> {
  // Listing the legacy tables would load their modules.
  const hasLegacy = textOf('/proc/net/ip_tables_names').includes('filter');
  const [chains, legacy] = await Promise.all([
    run('nft', 'list', 'chains'),
    hasLegacy ? run('iptables-legacy', '-S') : undefined,
  ]);
  return { chains: chains.output, legacy: legacy?.output ?? '' };
}

/** The tables that see IPv4 packets. */
function tablesIn(chains: string): { readonly table: string; readonly listing: string }[] {
  return chains.split(/^(?=table )/m).flatMap((listing) => {
    const [, table] = /^table ((?:ip|inet) \S+)/.exec(listing) ?? [];
    return table === undefined ? [] : [{ table, listing }];
  });
}

/** The rules of the firewalls that drop packets by default, without their counters. Empty: there is none. */
export async function droppingRules(): Promise<string> {
  const { chains, legacy } = await listings();
  const tables = tablesIn(chains).filter(
    ({ table, listing }) => table === FIREWALLD || listing.search(DROPPING) !== -1,
  );
  const listed = await Promise.all(
    tables.map(({ table }) => run('nft', '--stateless', '--terse', 'list', 'table', ...table.split(' '))),
  );
  return listed.map(({ output }) => output).join('') + (legacy.search(LEGACY_DROPPING) === -1 ? '' : legacy);
}

/** Empty: no firewall drops packets by default. @param range of the jails */
export async function firewallCommands(range: string): Promise<readonly string[]> {
  const { chains, legacy } = await listings();
  if (chains.includes(`table ${FIREWALLD}`))
    return [`firewall-cmd --permanent --zone=trusted --add-source=${range}`, 'firewall-cmd --reload'];
  const old = Array.from(legacy.matchAll(LEGACY_DROPPING), ([, chain = '']) =>
    ofIptables('iptables-legacy', chain, legacy, range),
  );
  const current = tablesIn(chains).flatMap(({ table, listing }) =>
    Array.from(listing.matchAll(DROPPING), ([, chain = '', hook]) => {
      if (table === 'ip filter' && chain === chain.toUpperCase())
        return ofIptables('iptables', chain, listing, range);
      const sides = hook === 'input' ? ['iifname'] : ['iifname', 'oifname'];
      return sides.map((side) => `nft 'insert rule ${table} ${chain} ${side} "${INTERFACE}*" accept'`);
    }),
  );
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
