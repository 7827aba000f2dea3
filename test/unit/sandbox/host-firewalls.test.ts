import { expect, it } from 'vitest';
import { commandsFor } from '../../../src/sandbox/jail/network/host-firewalls.ts';
import { JailAddresses } from '../../../src/sandbox/jail/network/jail-addresses.ts';

const RANGE = '198.18.0.0/16';
const base = (hook: string, policy = 'accept'): string =>
  `type filter hook ${hook} priority filter; policy ${policy};`;

/** As `nft list table` prints it. */
function commandsOf(name: string, chains: Record<string, readonly string[]>): readonly string[] {
  const listed = Object.entries(chains).map(
    ([chain, rules]) => `\tchain ${chain} {\n\t\t${rules.join('\n\t\t')}\n\t}\n`,
  );
  return commandsFor([{ name, isLegacy: false, listing: `table ${name} {\n${listed.join('\n')}}\n` }], RANGE);
}

it('opens a chain of iptables that accepts by policy, and ends with REJECT', () => {
  const chains = {
    INPUT: [base('input'), 'counter reject with icmp host-prohibited'],
    FORWARD: [base('forward'), 'counter xt target "REJECT"'],
    OUTPUT: [base('output')],
  };
  expect(commandsOf('ip filter', chains)).toEqual([
    'iptables -I INPUT -i baton-+ -j ACCEPT',
    'iptables -I FORWARD -i baton-+ -j ACCEPT',
    'iptables -I FORWARD -o baton-+ -j ACCEPT',
  ]);
});

it('follows jumps, and covers the hooks before and after routing', () => {
  const chains = {
    early: [base('prerouting'), 'jump middle'],
    middle: ['goto last'],
    last: ['drop'],
    in: [base('input')],
    out: [base('output', 'drop')],
  };
  expect(commandsOf('inet own', chains)).toEqual([
    `nft 'insert rule inet own early iifname "baton-*" accept'`,
    `nft 'insert rule inet own out oifname "baton-*" accept'`,
  ]);
});

it('reads the legacy iptables too', () => {
  const listing = '-P INPUT ACCEPT\n-P FORWARD ACCEPT\n-N own\n-A INPUT -j own\n-A own -j REJECT\n';
  expect(commandsFor([{ name: 'filter', isLegacy: true, listing }], RANGE)).toEqual([
    'iptables-legacy -I INPUT -i baton-+ -j ACCEPT',
  ]);
});

it('recognizes the addresses of jails by the routes to their interfaces', () => {
  const jails = new JailAddresses(() => 'eth0\t0000000A\t00000000\nbaton-20000\t204EC60A\t00000000\n');
  const addresses = ['10.198.78.33', '::ffff:10.198.78.32', '10.0.0.7', '2001:db8::1'];
  expect(addresses.map((address) => jails.has(address))).toEqual([true, true, false, false]);
});
