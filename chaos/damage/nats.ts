/**
 * A NATS server leads JetStream and the queue's stream, returns all acknowledged calls, and stores a new one.
 */
import { randomBytes } from 'node:crypto';
import type { NatsConnection } from 'nats';
import { natsConfOf } from '../../src/hosting/host/agent/documents.ts';
import { memberRecord, receivedFile } from '../../src/hosting/host/record.ts';
import { connectToServer } from '../../src/hosting/nats/lone-server.ts';
import type { NatsConf } from '../../src/hosting/nats/render.ts';
import type { HostMachine } from '../../cluster/testbed/hosts/machine.ts';
import { assert } from '../../src/lib/assert.ts';
import type { Group } from '../../src/lib/nats/jetstream-group.ts';
import type { Role, Scene } from './role.ts';
import { pathsOf } from './victim.ts';

/** They fill most of the stream's file, so that damage hits one. */
const CALLS = 20;
const BODY_BYTES = 8_192;
const LOST = 'acknowledged calls are missing';

const ask = async <Reply>(connection: NatsConnection, subject: string, body: object): Promise<Reply> =>
  (await connection.request(subject, JSON.stringify(body))).json();

function confOf(host: HostMachine): NatsConf {
  const paths = pathsOf(host);
  const config = receivedFile.read(paths)?.config;
  assert(config?.replica !== undefined, 'a replica host');
  return natsConfOf(paths, memberRecord(paths), config, config.replica);
}

export async function natsRole({ stage, code, victim, other }: Scene): Promise<Role> {
  const conf = confOf(other);
  const [replica] = conf.replicas;
  assert(replica !== undefined, 'a user of the queue');
  const queue = await connectToServer(conf, { user: `queue-replica-${replica.id}`, pass: replica.password });
  const system = await connectToServer(conf);
  const stream = `baton-${conf.cluster}`;
  const acknowledged: string[] = [];

  async function submit(): Promise<string> {
    const sent = randomBytes(BODY_BYTES / 2).toString('hex');
    const { failure, body } = await stage.request(other, '/async-function/queued', { body: sent });
    if (failure === '') acknowledged.push((JSON.parse(body) as { id: string }).id);
    return failure;
  }

  /** Asks other leaders to hand over, once the server has caught up. */
  async function leads(server: string): Promise<boolean> {
    const { cluster } = await ask<{ cluster?: Group }>(queue, `$JS.API.STREAM.INFO.${stream}`, {});
    const { data } = await ask<{ data?: { meta_cluster?: Group } }>(system, '$SYS.REQ.SERVER.PING.JSZ', {
      leader_only: true,
    });
    const groups = [
      [cluster, queue, `$JS.API.STREAM.LEADER.STEPDOWN.${stream}`],
      [data?.meta_cluster, system, '$JS.API.META.LEADER.STEPDOWN'],
    ] as const;
    for (const [group, connection, subject] of groups)
      if (group?.replicas?.some(({ name, current }) => name === server && current) === true)
        await ask(connection, subject, { placement: { preferred: server } });
    return groups.every(([group]) => group?.leader === server);
  }

  /** Only the stream's leader responds to reads. */
  async function readFrom(host: HostMachine): Promise<string> {
    const { serverName } = confOf(host);
    if (!(await leads(serverName))) return `${serverName} does not lead`;
    const responses = await Promise.all(
      acknowledged.map((id) => stage.request(other, `/.baton/calls/${id}`)),
    );
    const failures = responses.map(({ failure }) => failure).filter((failure) => failure !== '');
    const lost = failures.filter((failure) => failure.startsWith('404')).length;
    return lost > 0 ? `${lost} of ${acknowledged.length} ${LOST} on ${serverName}` : (failures[0] ?? '');
  }

  await code.deployHandler('queued', {});
  await stage.testbed.baton(['calls', 'pause', 'queued']);
  while (acknowledged.length < CALLS)
    await stage.until('a call is queued', async () => (await submit()) === '');
  return {
    endings: ['killed', 'stopped'],
    reset: 'rm -rf jetstream',
    probe: async () => (await readFrom(victim.host)) || submit(),
    isException: (_, failure) => failure.includes(LOST),
    probeOthers: () => readFrom(other),
  };
}
