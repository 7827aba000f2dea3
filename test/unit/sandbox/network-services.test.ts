import { describe, expect, test } from 'vitest';
import { callerOf, nameServersOf } from '../../../src/sandbox/jail/network/services.ts';

const GATEWAY = '198.18.0.1';

describe('the name servers of sandboxes', () => {
  test.each([
    ['one of the network stays as it is', ['203.0.113.53'], ['203.0.113.53'], []],
    ['one on the host’s loopback is relayed', ['127.0.0.53'], [GATEWAY], ['127.0.0.53']],
    [
      'their order stays',
      ['::1', '203.0.113.53', '127.0.0.1'],
      [GATEWAY, '203.0.113.53'],
      ['::1', '127.0.0.1'],
    ],
    ['an IPv6 one is left out beside an IPv4 one', ['fd00::53', '203.0.113.53'], ['203.0.113.53'], []],
    ['IPv6 ones alone are relayed', ['fd00::53', 'fe80::1%eth0'], [GATEWAY], ['fd00::53', 'fe80::1%eth0']],
    ['without one, the host itself is asked', [], [GATEWAY], ['127.0.0.1']],
  ])('%s', (_, host, seen, relayed) => {
    const text = (servers: readonly string[]): string =>
      servers.map((server) => `nameserver ${server}\n`).join('');
    expect(nameServersOf(text(host), GATEWAY)).toMatchObject({ resolvConf: text(seen), relayed });
  });

  test('search domains and options stay', () => {
    const { resolvConf } = nameServersOf(
      'search a.example b.example\noptions ndots:2\nnameserver 203.0.113.53\n',
      GATEWAY,
    );
    expect(resolvConf).toBe('nameserver 203.0.113.53\nsearch a.example b.example\noptions ndots:2\n');
  });
});

describe('where sandboxes find the callers’ address', () => {
  test.each([
    ['http://127.0.0.1:8080', 'http://198.18.0.1:8080', '127.0.0.1'],
    ['http://127.0.1.1/base/', 'http://198.18.0.1/base/', '127.0.1.1'],
    ['http://[::1]:8080', 'http://198.18.0.1:8080', '127.0.0.1'],
  ])('%s, on the host’s loopback, is %s', async (callerUrl, url, on) => {
    const caller = await callerOf(callerUrl, GATEWAY);
    expect(caller.url).toBe(url);
    expect(caller.services).toMatchObject([{ address: '198.18.0.1', on }]);
  });

  test('another address is the same for them', async () => {
    expect(await callerOf('https://203.0.113.9', GATEWAY)).toEqual({
      url: 'https://203.0.113.9',
      hosts: '',
      services: [{ protocol: 'tcp', address: '203.0.113.9', port: 443, isForAll: true }],
    });
  });
});
