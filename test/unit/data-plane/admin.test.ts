/** The data plane's own paths, with and without an admin listener. */
import { expect, it } from 'vitest';
import { MemoryBroker } from '../../../src/adapters/memory-bus/broker.ts';
import { DATA_PLANE_DEFAULTS, type ListenAddress } from '../../../src/data-plane/config.ts';
import { DataPlane } from '../../../src/data-plane/data-plane.ts';
import { clusterId, dataPlaneId } from '../../../src/lib/ids.ts';
import { prng } from '../../../src/lib/prng.ts';
import { SocketUpstream } from '../../../src/proxy/client/upstream.ts';
import { SimFront } from '../../sim/sim-http.ts';
import { quiet } from '../system/quiet-logger.ts';
import { ManualClock } from '../turn-loop/manual-clock.ts';

const ADDRESS = { host: '127.0.0.1', port: 0 };
const PATHS = ['/metrics', '/healthz', '/readyz', '/function/ant'];

/** It has no tables, so it is not ready. */
async function start(admin: ListenAddress | undefined): Promise<{ front: SimFront; adminFront: SimFront }> {
  const clock = new ManualClock();
  const fronts = { front: new SimFront(), peerFront: new SimFront(), adminFront: new SimFront() };
  const ids = { cluster: clusterId('c'), id: dataPlaneId('dp1') };
  await new DataPlane(
    { ...DATA_PLANE_DEFAULTS, ...ids, caller: ADDRESS, peer: ADDRESS, admin, peerToken: 't' },
    {
      ...fronts,
      clock,
      random: { ...prng(1), fork: (name) => prng(name) },
      bus: new MemoryBroker(clock, quiet).connect('data-plane-dp1'),
      upstream: new SocketUpstream(),
      tableFile: {
        load: () => Promise.resolve(undefined),
        save: () => Promise.resolve(),
        remove: () => Promise.resolve(),
      },
      logger: quiet,
    },
  ).start();
  return fronts;
}

const statusesOf = (front: SimFront): Promise<number[]> =>
  Promise.all(
    PATHS.map(
      (path) => new Promise<number>((resolve) => front.send(path, [], ({ status }) => resolve(status))),
    ),
  );

it('without an admin listener, callers can read the metrics', async () => {
  expect(await statusesOf((await start(undefined)).front)).toEqual([200, 200, 503, 503]);
});

it('an admin listener takes the metrics from the callers’ port, and serves no function', async () => {
  const { front, adminFront } = await start(ADDRESS);
  expect(await statusesOf(front)).toEqual([404, 200, 503, 503]);
  expect(await statusesOf(adminFront)).toEqual([200, 200, 503, 404]);
});
