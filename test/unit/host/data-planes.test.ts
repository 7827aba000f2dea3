import { expect, it } from 'vitest';
import { dataPlaneFiles } from '../../../src/hosting/host/agent/data-plane-files.ts';
import { defaultDataPlanes, demandRoomFor } from '../../../src/hosting/host/data-planes.ts';
import { systemPaths } from '../../../src/hosting/host/paths.ts';
import { family, mergedExposition } from '../../../src/lib/exposition.ts';

it.each([
  { cores: 1, gib: 1, count: 1 },
  { cores: 4, gib: 64, count: 1 },
  { cores: 8, gib: 16, count: 2 },
  { cores: 16, gib: 2, count: 1 },
  { cores: 32, gib: 4, count: 5 },
  { cores: 128, gib: 512, count: 8 },
])('a replica host with $cores cores and $gib GiB gets $count data planes', ({ cores, gib, count }) => {
  expect(defaultDataPlanes(true, cores, gib * 1_024)).toBe(count);
});

it.each([
  { count: 2, mib: 1_024, message: 'N: this host’s 1024 MiB of memory cannot carry 2 data planes' },
  { count: 6, mib: 4_096, message: 'cannot carry 6 data planes' },
  { count: 0, mib: 4_096, message: 'out of range' },
  { count: 17, mib: 65_536, message: 'out of range' },
])('$count data planes are refused with $mib MiB', ({ count, mib, message }) => {
  expect(() => demandRoomFor(count, true, 'N', mib)).toThrow(message);
});

it('a further data plane has its own identity, and the settings of the first', () => {
  const host = { listenHost: '0.0.0.0', isolation: 'jail', dataPlanes: 2 } as const;
  const first = { domain: 'example.com', nats: { password: 'p' }, peer: { host: '0.0.0.0' } };
  expect(Object.fromEntries(dataPlaneFiles(systemPaths(), host, 3, first))).toMatchObject({
    'data-plane': { dataPlane: 'dp3', stateDir: '/var/lib/baton/data-plane', peer: { port: 8081 } },
    'data-plane-2': {
      dataPlane: 'dp3-2',
      domain: 'example.com',
      stateDir: '/var/lib/baton/data-plane-2',
      nats: { user: 'data-plane-dp3-2', password: 'p' },
      peer: { host: '0.0.0.0', port: 7302 },
      sharedPorts: { ownAdmin: { port: 7412 }, siblings: { dp3: { host: '127.0.0.1', port: 7411 } } },
    },
  });
});

it('the metrics of a host have each family once, and leave out a data plane that does not respond', () => {
  const of = (value: number): string =>
    family('a', 'gauge', 'A', value) + family('b', 'counter', 'B', [[{ code: 200 }, value]]);
  expect(mergedExposition('plane', Object.entries({ x: of(1), y: '', z: of(2) }))).toBe(`# HELP a A
# TYPE a gauge
a{plane="x"} 1
a{plane="z"} 2
# HELP b B
# TYPE b counter
b{plane="x",code="200"} 1
b{plane="z",code="200"} 2
`);
});
