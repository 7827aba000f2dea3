import { expect, it } from 'vitest';
import type { DataPlaneConfig } from '../../../src/data-plane/config.ts';
import { routingTable } from '../../../src/data-plane/reception/routing.ts';

it('a wildcard route takes no host of a data plane’s own URLs', () => {
  const config = { advertiseHost: 'dp1.example', advertiseUrl: 'https://fn.example:8443' } as DataPlaneConfig;
  const everything = { hostRoutes: { isEmpty: false, match: () => ({}) } };
  const table = routingTable(config, everything as unknown as Parameters<typeof routingTable>[1]);
  const hosts = ['dp1.example', 'fn.example', 'shop.example'];
  expect(hosts.filter((host) => table.match(host, '/') !== undefined)).toEqual(['shop.example']);
});
