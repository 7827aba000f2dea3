/** The baseline: a JetStream work queue on the same servers, with as many replicas. It has no status, no results and no function. */
import { jetstream, jetstreamManager, type Consumer, type JetStreamClient } from '@nats-io/jetstream';
import { connect, type NatsConnection } from 'nats';
import type { LocalCluster } from '../../src/config/cluster.ts';
import { concurrently } from '../../cluster/testbed/concurrently.ts';
import { BODY, NATS_SERVERS, RUNS_IN_FLIGHT, SUBMITS_IN_FLIGHT } from './queue.ts';

const NAME = 'bare';
const TIMEOUT_MS = 30_000;

export class BareQueue {
  readonly #connections: readonly NatsConnection[];
  readonly #clients: readonly JetStreamClient[];
  readonly #consumer: Consumer;

  private constructor(connections: readonly NatsConnection[], consumer: Consumer) {
    this.#connections = connections;
    this.#clients = connections.map((connection) => jetstream(connection, { timeout: TIMEOUT_MS }));
    this.#consumer = consumer;
  }

  /** Connects once per data plane, as that data plane's user. */
  static async open({ host, nats, dataPlanes, passwords }: LocalCluster): Promise<BareQueue> {
    const connections = await Promise.all(
      dataPlanes.map(({ id }, i) =>
        connect({
          servers: `${host}:${nats[i % nats.length]?.port}`,
          user: `queue-data-plane-${id}`,
          pass: passwords[`data-plane-${id}`] ?? '',
          reconnect: false,
          noAsyncTraces: true,
        }),
      ),
    );
    const manager = await jetstreamManager(connections[0] as NatsConnection, { timeout: TIMEOUT_MS });
    await manager.streams.add({
      name: NAME,
      subjects: [NAME],
      retention: 'workqueue',
      storage: 'file',
      num_replicas: NATS_SERVERS,
    });
    const consumer = { durable_name: NAME, ack_policy: 'explicit', max_ack_pending: RUNS_IN_FLIGHT } as const;
    await manager.consumers.add(NAME, consumer);
    return new BareQueue(connections, await manager.jetstream().consumers.get(NAME, NAME));
  }

  submitMany(calls: number): Promise<void> {
    const body = Buffer.from(BODY);
    return concurrently(Array.from({ length: calls }).keys(), SUBMITS_IN_FLIGHT, async (n) => {
      await this.#clients[n % this.#clients.length]?.publish(NAME, body);
    });
  }

  /** Resolves when the server has confirmed this many acknowledgements. */
  async complete(calls: number): Promise<void> {
    const messages = await this.#consumer.consume({ max_messages: 2 * RUNS_IN_FLIGHT });
    const confirmations: Promise<unknown>[] = [];
    for await (const message of messages) {
      const confirmation = message.ackAck({ timeout: TIMEOUT_MS });
      // Awaited below.
      confirmation.catch(() => undefined);
      if (confirmations.push(confirmation) === calls) break;
    }
    await Promise.all(confirmations);
  }

  async close(): Promise<void> {
    await Promise.all(this.#connections.map((connection) => connection.close()));
  }
}
