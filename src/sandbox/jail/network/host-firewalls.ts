/**
 * Finds the other firewalls of a host that may drop or reject the packets of jails, and the commands that let
 * them pass.
 */
import { textOf } from '../../../os/kernel-files.ts';
import { INTERFACE } from './addresses.ts';
import { run } from '../checks/programs.ts';

const FIREWALLD = 'inet firewalld';
/**
 * A policy or a rule that may end a packet, in the listing of nft or iptables. The verdicts of a named map
 * are not listed.
 */
const ENDING = /(?<![\w-])(?:drop|reject|queue|nfqueue|vmap @)(?!\w)/i;
const IPTABLES_TABLES = ['filter', 'mangle', 'raw'];
/** The interfaces that a rule can match in each hook. */
const SIDES: Readonly<Record<string, readonly ('i' | 'o')[]>> = {
  prerouting: ['i'],
  input: ['i'],
  forward: ['i', 'o'],
  output: ['o'],
  postrouting: ['o'],
};

export interface Table {
  /** Such as `ip filter`; for the legacy iptables, `filter`. */
  readonly name: string;
  readonly isLegacy: boolean;
  /** Its rules, without counters and the elements of sets. */
  readonly listing: string;
}

interface Chain {
  readonly name: string;
  /** Undefined: only other chains jump to it. */
  readonly hook: string | undefined;
  readonly rules: string;
}

/** The tables of other programs that filter IPv4 packets, and may end one. */
async function foreignTables(): Promise<Table[]> {
  const { output: chains } = await run('nft', 'list', 'chains');
  const names = chains.split(/^(?=table )/m).flatMap((listing) => {
    const [, name] = /^table ((?:ip|inet) \S+)/.exec(listing) ?? [];
    return name === undefined || name.includes(` ${INTERFACE}`) || !listing.includes('type filter')
      ? []
      : [name];
  });
  // Listing another legacy table would load its module.
  const loaded = textOf('/proc/net/ip_tables_names').split('\n');
  const tables = await Promise.all([
    ...IPTABLES_TABLES.filter((name) => loaded.includes(name)).map(async (name) => {
      const { output } = await run('iptables-legacy', '-t', name, '-S');
      return { name, isLegacy: true, listing: output };
    }),
    ...names.map(async (name) => {
      const { output } = await run('nft', '--stateless', '--terse', 'list', 'table', ...name.split(' '));
      return { name, isLegacy: false, listing: output };
    }),
  ]);
  return tables.filter(({ name, listing }) => name === FIREWALLD || ENDING.test(listing));
}

/** The rules of the firewalls that may drop or reject packets. Empty: there is none. */
export async function droppingRules(): Promise<string> {
  return (await foreignTables()).map(({ listing }) => listing).join('');
}

/** Empty: no firewall drops or rejects packets. @param range of the jails */
export async function firewallCommands(range: string): Promise<readonly string[]> {
  return commandsFor(await foreignTables(), range);
}

/** An accepted packet still passes the other base chains, so each one that may end it needs a rule. */
export function commandsFor(tables: readonly Table[], range: string): readonly string[] {
  return tables.flatMap((table) => {
    if (table.name === FIREWALLD)
      return [`firewall-cmd --permanent --zone=trusted --add-source=${range}`, 'firewall-cmd --reload'];
    const chains = table.isLegacy ? legacyChains(table.listing) : nftChains(table.listing);
    return chains.flatMap((chain) =>
      chain.hook !== undefined && mayEnd(chain, chains)
        ? accepting(table, chain.name, chain.hook, range)
        : [],
    );
  });
}

function nftChains(listing: string): Chain[] {
  return Array.from(listing.matchAll(/^\tchain (\S+) \{$([^]*?)^\t\}/gm), ([, name = '', rules = '']) => ({
    name,
    hook: /type filter hook (\w+)/.exec(rules)?.[1],
    rules,
  }));
}

function legacyChains(listing: string): Chain[] {
  const lines = listing.split('\n');
  return Array.from(listing.matchAll(/^-([PN]) (\S+)/gm), ([, kind, name = '']) => ({
    name,
    hook: kind === 'P' ? name.toLowerCase() : undefined,
    rules: lines.filter((line) => !line.startsWith('-N') && line.split(' ')[1] === name).join('\n'),
  }));
}

/** By its policy, by one of its rules, or by a chain that it jumps to. */
function mayEnd(first: Chain, chains: readonly Chain[]): boolean {
  const reached = new Set([first]);
  for (const { rules } of reached) {
    if (ENDING.test(rules)) return true;
    const targets = new Set(Array.from(rules.matchAll(/(?:jump|goto|-j|-g) ([^\s,]+)/g), ([, name]) => name));
    for (const chain of chains) if (targets.has(chain.name)) reached.add(chain);
  }
  return false;
}

function accepting({ name, isLegacy, listing }: Table, chain: string, hook: string, range: string): string[] {
  const sides = SIDES[hook] ?? [];
  const short = name.replace(/^ip /, '');
  if (!isLegacy && !(IPTABLES_TABLES.includes(short) && chain === hook.toUpperCase()))
    return sides.map((side) => `nft 'insert rule ${name} ${chain} ${side}ifname "${INTERFACE}*" accept'`);
  if (listing.includes('ufw-user-input')) {
    if (hook === 'forward') return [`ufw route allow from ${range}`, `ufw route allow to ${range}`];
    return [hook === 'input' ? `ufw allow from ${range}` : `ufw allow out to ${range}`];
  }
  const program = `${isLegacy ? 'iptables-legacy' : 'iptables'}${short === 'filter' ? '' : ` -t ${short}`}`;
  const target = chain === 'FORWARD' && listing.includes('DOCKER-USER') ? 'DOCKER-USER' : chain;
  return sides.map((side) => `${program} -I ${target} -${side} ${INTERFACE}+ -j ACCEPT`);
}
