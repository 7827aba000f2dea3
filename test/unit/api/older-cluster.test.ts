/** A client changes nothing in a cluster that is older than the last release. */
import { expect, it, onTestFinished } from 'vitest';
import { ApiClient } from '../../../src/api/client/client.ts';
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
  ['the beginning of a command', (client) => client.beginCommand(true)],
  ['an upload', (client) => client.upload(Buffer.from('code'), '')],
  ['a mutation', (client) => client.putFunction(DOCUMENT, PUT)],
  ['a change without a request id', (client) => client.call('transferLeadership', { to: 'r1' })],
  ['a call that is sent once', (client) => client.callOnce('transferLeadership', { to: 'r1' })],
])('%s is refused with the way to upgrade', async (_, change) => {
  const { client, replica } = await clusterOf('0.10.0+g5a632d4');
  await expect(change(client)).rejects.toMatchObject({
    code: 'unsupported',
    message: expect.stringContaining('the cluster runs a release before 0.11') as string,
    hint: expect.stringContaining('upgrade to 0.11 first, or stop the whole cluster') as string,
  });
  expect(replica.state.appliedIndex).toBe(0);
});

it('an older cluster can be read', async () => {
  const { client } = await clusterOf('0.10.0');
  expect((await client.call('listFunctions', {})).rows).toEqual([]);
});

it('a cluster of the last release can be changed', async () => {
  const { client } = await clusterOf('0.11.0');
  expect(await client.putFunction(DOCUMENT, PUT)).toMatchObject({ generation: 1 });
});
