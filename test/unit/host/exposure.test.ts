import { describe, expect, it } from 'vitest';
import { openPortsWarning, type Exposure } from '../../../src/hosting/host/setup/exposure.ts';
import { portsForJails } from '../../../src/hosting/host/public-ports.ts';

const PUBLIC = { name: 'eth0', address: '192.0.2.1' };

function warningFor(own: Exposure['own'], address: string, others: string[] = []): string | undefined {
  return openPortsWarning({
    record: { address, listenHost: '0.0.0.0', isReplica: true },
    own,
    inCluster: { own: [address], others },
    admin: [7400, 7401].map((port) => ({ host: '0.0.0.0', port })),
  });
}

const rulesIn = (warning = ''): string[] =>
  Array.from(warning.matchAll(/(?:add|insert) rule inet close_baton input (.*)'/g), ([, rule = '']) => rule);

describe('the commands that close the internal ports', () => {
  const DROP = 'iifname { "eth0" } tcp dport { 4222, 6222, 7300-7316, 7400, 7401, 8081 } drop';

  it('are not needed on a host without a public address', () => {
    const own = ['10.0.0.1', '100.64.0.1', 'fd00::1', 'fe80::1'].map((address) => ({
      name: 'eth0',
      address,
    }));
    expect(warningFor(own, '10.0.0.1')).toBeUndefined();
  });

  it('close the public interface of a cluster on a private network', () => {
    const own = [PUBLIC, { name: 'eth1', address: '10.0.0.1' }];
    expect(rulesIn(warningFor(own, '10.0.0.1', ['10.0.0.2']))).toEqual([DROP]);
  });

  it('admit the other hosts of a cluster on public addresses, and say how to admit the next', () => {
    expect(rulesIn(warningFor([PUBLIC], '192.0.2.1', ['192.0.2.2', '2001:db8::3']))).toEqual([
      'ip saddr { 192.0.2.2 } accept',
      'ip6 saddr { 2001:db8::3 } accept',
      DROP,
      'ip saddr ADDRESS accept',
    ]);
  });

  it('spare the private address behind NAT, whose interface has a public IPv6 address', () => {
    const own = ['10.0.0.1', '2001:db8::1'].map((address) => ({ name: 'eth0', address }));
    expect(rulesIn(warningFor(own, '10.0.0.1'))).toEqual([
      'ip daddr { 10.0.0.1 } accept',
      'iifname { "eth0" } tcp dport { 4222, 6222, 7300 } drop',
    ]);
  });
});

it.each([
  ['both public ports', { public: true }, ['[::]:443', '[::]:80', '[::]:8080', '0.0.0.0:7400'], [443, 80]],
  ['no port that another program holds', { public: true }, ['[::]:443', '[::]:8080'], [443]],
  ['none without public ports', { public: false }, ['[::]:443'], []],
  ['other ports at one address', { public: { httpsPort: 8443 } }, ['192.0.2.1:8443'], ['192.0.2.1:8443']],
])('jails may call %s', (_what, dataPlane, served, expected) => {
  expect(portsForJails(dataPlane, served)).toEqual(expected);
});
