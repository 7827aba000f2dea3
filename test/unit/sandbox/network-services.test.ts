import { describe, expect, test } from 'vitest';
import { callerOf, nameServersOf } from '../../../src/sandbox/jail/network-services.ts';

describe('what sandboxes are told about name servers', () => {
  test.each([
    ['one of the network stays as it is', 'nameserver 203.0.113.53', ['203.0.113.53']],
    ['one on the host’s loopback is at the gateway', 'nameserver 127.0.0.53', ['198.18.0.1']],
    [
      'one with an IPv6 address is left out',
      'nameserver fd00::53\nnameserver 203.0.113.53',
      ['203.0.113.53'],
    ],
    ['without one, the host itself is asked', '# nothing', ['198.18.0.1']],
  ])('%s', (_, host, expected) => {
    const { resolvConf, services } = nameServersOf(`${host}\n`);
    expect(resolvConf).toBe(expected.map((server) => `nameserver ${server}\n`).join(''));
    expect(new Set(services.map(({ address }) => address))).toEqual(new Set(expected));
  });

  test('search domains and options stay', () => {
    const { resolvConf } = nameServersOf(
      'search a.example b.example\noptions ndots:2\nnameserver 203.0.113.53\n',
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
    const caller = await callerOf(callerUrl);
    expect(caller.url).toBe(url);
    expect(caller.services).toMatchObject([{ address: '198.18.0.1', on }]);
  });

  test('another address is the same for them', async () => {
    expect(await callerOf('https://203.0.113.9')).toEqual({
      url: 'https://203.0.113.9',
      hosts: '',
      services: [{ protocol: 'tcp', address: '203.0.113.9', port: 443, isForAll: true }],
    });
  });
});
