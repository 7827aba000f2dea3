/** A client changes nothing in a cluster that is older than the last release. */
import { Server, ServerCredentials } from '@grpc/grpc-js';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { ApiClient } from '../../../src/api/client/client.ts';
import { toGrpc, unauthorized } from '../../../src/api/errors.ts';
import { demandRecentReplica } from '../../../src/hosting/host/releases/older-hosts.ts';
import { BatonService } from '../../../src/wire/gen/baton/api/v1/api.ts';
import { startReplica, type TestReplica } from './replica.ts';

const DOCUMENT = { name: 'api', runtime: 'program', command: ['./serve'], artifact: 'a'.repeat(64) };
const PUT = { ifGeneration: undefined, trial: false };

async function clusterOf(version: string): Promise<{ client: ApiClient; replica: TestReplica }> {
  const replica = await startReplica({}, version);
  const client = new ApiClient({ servers: [replica.grpc], token: undefined, timeoutMs: 5_000 });
  onTestFinished(() => {
    client.close();
    return replica.close();
  });
  return { client, replica };
}

it.each<[string, (client: ApiClient) => Promise<unknown>]>([
  ['the beginning of a command', (client) => client.beginCommand()],
  ['an upload', (client) => client.upload(Buffer.from('code'), '')],
  ['a mutation', (client) => client.putFunction(DOCUMENT, PUT)],
  ['a change without a request id', (client) => client.call('transferLeadership', { to: 'r1' })],
  ['a call that is sent once', (client) => client.callOnce('transferLeadership', { to: 'r1' })],
])('%s is refused with the way to upgrade', async (_, change) => {
  const { client, replica } = await clusterOf('0.11.0+g3736e6a');
  await expect(change(client)).rejects.toMatchObject({
    code: 'unsupported',
    message: expect.stringContaining('the cluster runs a release before 0.12') as string,
    hint: expect.stringContaining('upgrade to 0.12 first, or stop the whole cluster') as string,
  });
  expect(replica.state.appliedIndex).toBe(0);
});

it('an older cluster can be read', async () => {
  const { client } = await clusterOf('0.11.0');
  expect((await client.call('listFunctions', {})).rows).toEqual([]);
});

it('a cluster of the last release can be changed', async () => {
  const { client } = await clusterOf('0.12.0');
  expect(await client.putFunction(DOCUMENT, PUT)).toMatchObject({ generation: 1 });
});

it('the probe of a host changes nothing in a cluster of the last release', async () => {
  const { client, replica } = await clusterOf('0.12.0');
  await demandRecentReplica(client);
  expect(replica.state.appliedIndex).toBe(0);
});

it('the probe of a host refuses a replica that has only the calls of 0.11', async () => {
  const { closePreview: _close, cancelDeployment: _cancel, ...calls } = BatonService;
  const server = new Server();
  const refuse = (_call: unknown, reply: (error: object) => void): void => reply(toGrpc(unauthorized()));
  server.addService(calls, Object.fromEntries(Object.keys(calls).map((name) => [name, refuse])));
  const port = await promisify(server.bindAsync.bind(server))(
    '127.0.0.1:0',
    ServerCredentials.createInsecure(),
  );
  const client = new ApiClient({ servers: [`127.0.0.1:${port}`], token: undefined, timeoutMs: 5_000 });
  onTestFinished(() => {
    client.close();
    server.forceShutdown();
  });
  await expect(demandRecentReplica(client)).rejects.toThrow('the cluster runs a release before 0.12');
});
