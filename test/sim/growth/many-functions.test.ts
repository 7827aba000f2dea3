/** Lists and deployments beside many other functions, and on a leader whose lease lapses. */
import { assert, expect, it } from 'vitest';
import { hostsIn } from '../../../src/api/client/preview-hosts.ts';
import { writtenToWire } from '../../../src/api/resources/documents/document.ts';
import { PROJECT_VARIABLE } from '../../../src/lib/formats.ts';
import type { PutFunctionRequest } from '../../../src/wire/gen/baton/api/v1/api.ts';
import { ARTIFACT } from '../clients.ts';
import { HostsCluster } from './cluster.ts';

const putOf = (name: string, origin = '', keys = {}): PutFunctionRequest => ({
  function: writtenToWire({ name, artifact: ARTIFACT, entry: 'index.mjs', min: 1, env: { A: 'b' }, ...keys }),
  requestId: `0-request-${name}`,
  ifGeneration: undefined,
  trial: true,
  origin,
});

const namesOf = ({ rows }: { rows: readonly { name: string }[] }): string[] => rows.map(({ name }) => name);

it('lists only the functions of one directory or Lambda project, in pages, and briefly', () => {
  const cluster = new HostsCluster(2);
  return cluster.play(async () => {
    const origins = { web: 'ci:/shop', api: 'ci:/shop/api', other: 'ci:/shopping' };
    for (const [name, origin] of Object.entries(origins))
      await cluster.api('putFunction', putOf(name, origin));
    for (const name of ['orders', 'users'])
      await cluster.deploy(name, {
        env: { [PROJECT_VARIABLE]: JSON.stringify({ name, routes: [], declared: [] }) },
      });
    expect(namesOf(await cluster.api('listFunctions', { project: 'orders' }))).toEqual(['orders']);
    const first = await cluster.api('listFunctions', { origin: 'ci:/shop', pageSize: 1 });
    const rest = await cluster.api('listFunctions', {
      origin: 'ci:/shop',
      pageToken: first.nextPageToken,
      brief: true,
    });
    expect(
      [...first.rows, ...rest.rows].map(({ name, ready, spec, urls }) => [
        name,
        ready,
        spec?.env,
        urls.length,
      ]),
    ).toEqual([
      ['api', 1, { A: 'b' }, 2],
      ['web', 1, {}, 1],
    ]);
  });
});

it('lists only the routes of a preview, and of the hosts that its keys name', () => {
  const cluster = new HostsCluster(1);
  return cluster.play(async () => {
    const routes = {
      api: 'api.example.com/v1',
      tenants: '*.example.org',
      other: 'other.example.com',
      'web--pr': 'pr.example.com',
    };
    for (const [name, route] of Object.entries(routes)) await cluster.deploy(name, { routes: [route] });
    const hosts = hostsIn({
      env: { API: 'https://API.example.com/x' },
      cors: ['https://a.example.org'],
      min: 1,
    });
    const { rows } = await cluster.api('listRoutes', { only: { preview: 'pr', hosts } });
    expect(rows.map((row) => row.function)).toEqual(['tenants', 'api', 'web--pr']);
  });
});

it.each([
  [{}, 200],
  [{ release: 'migrate' }, 5],
])(
  'twenty deployments with %j succeed with one trial each, although the leader stalls for longer than its lease',
  (keys, stallAtMs) => {
    const cluster = new HostsCluster(2, { hasKeepAlives: true, startMs: 300 });
    const { world } = cluster;
    return cluster.play(async () => {
      const { service, process, controlPlane } = world.leader() ?? {};
      assert(service !== undefined && process !== undefined && controlPlane !== undefined);
      const { term } = controlPlane.raft();
      // As forwarded calls, they are not repeated.
      const deployments = Promise.allSettled(
        Array.from({ length: 20 }, (_, i) => service.call('putFunction', putOf(`job${i}`, '', keys), true)),
      );
      await cluster.sleep(stallAtMs);
      process.pause();
      await cluster.sleep(world.options.timing.electionTimeoutMs + 500);
      process.resume();
      expect((await deployments).filter(({ status }) => status === 'rejected')).toEqual([]);
      expect(world.sandboxes.started.size).toBe(20);
      expect(controlPlane.raft().term).toBe(term);
    });
  },
);
